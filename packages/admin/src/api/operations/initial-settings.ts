// Creates channels that have their settings from the first moment.

import { isLimitSetting } from '../../responses/previews.ts'
import type { Json } from '../../shapes.ts'
import { invalid } from '../arguments.ts'
import { Operation } from '../operation.ts'
import type { Params } from '../transport.ts'
import type { CreateChannelOptions } from '../types.ts'
import { allowDiscarding, takeRefusals } from './refusals.ts'
import { portableByChannel } from './settings.ts'

/** The parameter `with` of `/channel/create`, and the body that it announces. */
export interface Initial {
  readonly kind: 'settings' | 'declaration'
  readonly body: string
  /** As in `Declaration`. */
  readonly events?: boolean | undefined
  /** Set if the settings have a limit: whether that may discard the messages that wait for a first channel. */
  readonly discard?: boolean | undefined
}

export function initialOf(
  channel: string,
  { from, settings, together, discard = false }: CreateChannelOptions,
): Initial | undefined {
  if (settings === undefined && together === undefined) return undefined
  if (from !== undefined && together !== undefined) invalid('together cannot be combined with from')
  const all = portableByChannel({ ...together, [channel]: settings ?? {} })
  const hasLimit = Object.values(all).some((values) => Object.keys(values).some(isLimitSetting))
  return { kind: 'settings', body: JSON.stringify(all), ...(hasLimit && { discard }) }
}

/** The parameters with which each node may create the channels. Undefined if a node has refused them. */
export async function consentToCreate(
  operation: Operation,
  nodes: readonly string[],
  target: Params,
  initial: Initial | undefined,
): Promise<((node: string) => Params) | undefined> {
  if (initial?.discard === true) return allowDiscarding(operation, nodes)
  if (initial?.discard === undefined || nodes.length < 2) return () => ({})
  const trial = new Operation(operation.transport, operation.isWholeCluster)
  const params = { ...target, ...operation.scope('create'), dry_run: 'true' }
  const accepting = await trial.each(nodes, (node) =>
    postCreate(trial, node, params, initial).then(() => ({})),
  )
  if (takeRefusals(operation, trial)) return undefined
  return allowDiscarding(
    operation,
    accepting.map(({ node }) => node),
  )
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
