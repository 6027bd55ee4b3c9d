import { boolean } from '@tsq/daemon'
import { argument } from '@tsq/daemon/command'

export const idArgs = {
  id: argument('the id that it was published with, or the message id from POST /pub?answer=id'),
}

export const idOptions = {
  isPublishId: boolean({
    flag: 'publish-id',
    default: false,
    doc: "treat the id only as the publisher's id, even if it has 16 hexadecimal digits like a message id",
  }),
}

interface IdCall {
  readonly args: { readonly topic: string; readonly id: string }
  readonly options: { readonly isPublishId: boolean }
}

/** The fields by which a call to nsqd names the command's message. */
export function targetOf({ args: { topic, id }, options }: IdCall): {
  readonly topic: string
  readonly id?: string
  readonly publish_id?: string
} {
  return options.isPublishId ? { topic, publish_id: id } : { topic, id }
}
