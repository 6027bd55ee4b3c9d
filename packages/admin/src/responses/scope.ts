// The fields by which a response says which part of a cluster it covers.

import { address, choice, list, object, text } from './fields.ts'

export const scoped = {
  scope: choice(
    ['cluster', 'node'],
    '`cluster`: the node has honoured `cluster=true`. `node`: other nodes may have more.',
  ),
  missing: list(
    text(),
    'With `cluster=true`: what could not be asked. Absent if the response is complete.',
  ),
}

export const onNode = {
  node: address('With `cluster=true`: the HTTP address of the node that has answered for it.'),
}

export const SCOPE = object({}, scoped, {
  description:
    'Replaces an empty response if a change with `cluster=true` has reached this node only.',
})
