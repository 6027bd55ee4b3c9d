import { type Admin, AdminError, type PublishId } from '@tsq/admin/api'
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

interface IdCall {
  readonly args: { readonly topic: string; readonly id: string }
  readonly options: { readonly isPublishId: boolean; readonly channel?: string | undefined }
}

/**
 * Sends a request for the message that the argument names. A publisher's id may look like a message
 * id, as a short hash does. It is then used if no nsqd has a message with that message id.
 */
export async function byId<T>(
  admin: Admin,
  { args: { topic, id }, options: { isPublishId, channel } }: IdCall,
  send: (target: string | PublishId) => Promise<T>,
): Promise<T> {
  const own = { publishId: id }
  if (isPublishId || !/^[0-9a-f]{16}$/i.test(id)) return send(own)
  try {
    return await send(id)
  } catch (error) {
    // A message id is in lower case, so one with capitals is an invalid argument.
    if (!hasCode(error, 'MESSAGE_NOT_FOUND', 'INVALID_ARGUMENT', 'UNREACHABLE')) throw error
    // A topic or an nsqd may support no other ids, and the first error then describes it best.
    const found = await admin.findMessage(topic, own, { channel }).catch((second: unknown) => {
      throw second instanceof AdminError && second.code !== 'UNREACHABLE' ? error : second
    })
    if (found.nodes.length === 0) throw error
    return send(own)
  }
}

function hasCode(error: unknown, ...codes: AdminError['code'][]): boolean {
  return error instanceof AdminError && codes.includes(error.code)
}
