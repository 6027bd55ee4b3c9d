import type { PublishId } from '@tsq/admin/api'
import { boolean } from '@tsq/daemon'
import { argument } from '@tsq/daemon/command'

export const idArgs = {
  id: argument('the id that it was published with, or the message id from POST /pub?answer=id'),
}

export const idOptions = {
  isPublishId: boolean({
    flag: 'publish-id',
    default: false,
    doc: "treat the id as the publisher's id, even if it has 16 hexadecimal digits like a message id",
  }),
}

export function idOf({
  args,
  options,
}: {
  readonly args: { readonly id: string }
  readonly options: { readonly isPublishId: boolean }
}): string | PublishId {
  return options.isPublishId || !/^[0-9a-f]{16}$/i.test(args.id) ? { publishId: args.id } : args.id
}
