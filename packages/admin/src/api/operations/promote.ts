import { readAs } from '../../responses/fields.ts'
import { MESSAGE_ID, PROMOTED } from '../../responses/messages.ts'
import { invalid } from '../arguments.ts'
import type { OnOneNode, Promotion, PublishId } from '../job-types.ts'
import type { OnNode, Operation } from '../operation.ts'
import type { TotalResult } from '../types.ts'
import { given, onlyOne, unsearched } from './messages.ts'
import { onAll } from './publish-ids.ts'

export async function promote(
  operation: Operation,
  topic: string,
  id: string | PublishId,
  { channel, node: preferred }: OnOneNode & { readonly channel?: string | undefined },
): Promise<TotalResult<Promotion>> {
  const isMessageId = typeof id === 'string'
  const params = given({ topic, channel, ...(isMessageId ? { id } : { publish_id: id.publishId }) })
  const able = (nodes: readonly string[]): Promise<string[]> =>
    operation.supporting(nodes, 'manage_jobs', 'promoting a message')
  const post = (nodes: readonly string[]): Promise<OnNode<Promotion>[]> =>
    operation.each(nodes, async (node) => {
      const body = readAs(PROMOTED, await operation.post(node, '/message/promote', params))
      return { node: operation.holderOf(body, node), promoted: body.promoted }
    })
  let nodes: OnNode<Promotion>[]
  if (isMessageId) {
    if (!MESSAGE_ID.test(id)) invalid('id must be 16 hexadecimal digits')
    operation.absentCodes.add('MESSAGE_NOT_FOUND')
    const all = await able(await operation.topicNodes(topic))
    const having = await operation.read(all, '/message', params, () => ({}))
    nodes = await post(onlyOne(id, having, preferred).map(({ node }) => node))
    const unseen = nodes.length === 0 ? await unsearched(operation, all, topic) : undefined
    const elsewhere = unseen === undefined ? '' : `, but ${unseen}`
    operation.expectSome(nodes, 'MESSAGE_NOT_FOUND', `no nsqd has message ${id}${elsewhere}`)
  } else {
    nodes = await onAll(operation, topic, id.publishId, async (all) => post(await able(all)))
  }
  const promoted = nodes.flatMap((one) => one.promoted)
  // Only one node has the message.
  return { ...operation.result(nodes), absent: [], promoted }
}
