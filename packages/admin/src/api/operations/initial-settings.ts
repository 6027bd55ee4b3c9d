// Creates channels that have their settings from the first moment.

import type { Json } from '../../shapes.ts'
import { invalid } from '../arguments.ts'
import type { Operation } from '../operation.ts'
import type { Params } from '../transport.ts'
import type { CreateChannelOptions } from '../types.ts'
import { portableByChannel } from './settings.ts'

/** The parameter `with` of `/channel/create`, and the body that it announces. */
export interface Initial {
  readonly kind: 'settings' | 'declaration'
  readonly body: string
  /** As in `Declaration`. */
  readonly events?: boolean | undefined
}

export function initialOf(
  channel: string,
  { from, settings, together }: CreateChannelOptions,
): Initial | undefined {
  if (settings === undefined && together === undefined) return undefined
  if (from !== undefined && together !== undefined) invalid('together cannot be combined with from')
  const all = portableByChannel({ ...together, [channel]: settings ?? {} })
  return { kind: 'settings', body: JSON.stringify(all) }
}

export function postCreate(
  { transport }: Operation,
  node: string,
  params: Params,
  initial: Initial | undefined,
): Promise<Json> {
  const request = { method: 'POST', path: '/channel/create', params } as const
  if (initial === undefined) return transport.request(node, request)
  return transport.request(node, {
    ...request,
    params: { ...params, with: initial.kind, ...(initial.events === true && { events: 'true' }) },
    body: initial.body,
  })
}
