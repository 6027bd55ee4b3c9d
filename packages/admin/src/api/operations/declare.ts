import type { PlainTimes } from '@tsq/protocol/calls'

import { readAs, type TypeOf } from '../../responses/fields.ts'
import { hasGuaranteedBacklog } from '../../responses/merging.ts'
import { DECLARED } from '../../responses/settings.ts'
import { statsIn } from '../../responses/stats/index.ts'
import type { Declaration, Declared } from '../job-types.ts'
import type { Operation } from '../operation.ts'
import { type Params, statsParams } from '../transport.ts'
import type { AdminResult, TotalResult } from '../types.ts'
import { excuseAbsent } from './absent-nodes.ts'
import { refusePartialWidening } from './filters.ts'
import { createChannel } from './positions.ts'
import { requireOnAll, takeRefusals } from './refusals.ts'
import { nodesForSchedules } from './schedules.ts'
import { portableSettings } from './settings.ts'

export async function declare(
  operation: Operation,
  topic: string,
  channel: string,
  { schedules, appliedOn = {}, holdForMs, events, isOneLog, ...given }: PlainTimes<Declaration>,
  mayWait: boolean,
): Promise<TotalResult<Declared>> {
  const values = {
    version: given.version,
    settings: given.settings && portableSettings(given.settings),
    defaults: given.defaults && portableSettings(given.defaults),
  }
  // First, since it may forgive the failures so far.
  const scheduling =
    schedules &&
    (await nodesForSchedules(
      operation,
      topic,
      Object.keys(schedules),
      Boolean(given.version),
      Object.keys(appliedOn),
      mayWait,
    ))
  const able = await operation.supporting(await operation.allNodes(), 'jobs', 'declarations')
  // A repetition must reach a node that has returned, even while another is away.
  if (
    'filter' in { ...values.defaults, ...values.settings } &&
    Object.keys(appliedOn).length === 0
  ) {
    const change = {
      path: '/channel/declare',
      params: targetOf(topic, channel, events),
      body: JSON.stringify(values),
    }
    await refusePartialWidening(operation, able, change)
  }
  // Only an explicit request partitions pending messages that have an order or ids. With
  // `cluster=true`, nsqd checks that itself.
  const { partitions, ...unpartitioned } = values.defaults ?? {}
  const mustCheck = Boolean(partitions) && operation.transport.scope !== 'cluster'
  const isInUse = mustCheck && hasGuaranteedBacklog(await statsOf(operation, able, topic))
  // A queue that has run without replication has jobs on a node that may not have joined yet.
  const hasRunAlone = Object.values(appliedOn).some((one) => one.startsWith('node.'))
  const defaults = values.defaults && (isInUse || hasRunAlone ? unpartitioned : values.defaults)
  const hold = holdForMs !== undefined && { hold_for: `${holdForMs}ms` }
  const hasSeveralNodes = isOneLog === true && (operation.discovered?.fleet?.asked.length ?? 1) > 1
  const declareOn = async (node: string, isReplicated: boolean): Promise<Declared> => {
    const names = scheduling?.get(node)
    const own = names && Object.fromEntries(names.map((name) => [name, schedules![name]]))
    const repeat =
      appliedOn[node] ?? Object.values(appliedOn).find((one) => one.startsWith('catalog.'))
    const json = await operation.transport.request(node, {
      method: 'PUT',
      path: '/channel/declare',
      params: {
        ...targetOf(topic, channel, events),
        ...(repeat !== undefined && { repeat }),
        ...(isReplicated && { replicated: 'true' }),
        ...(hasSeveralNodes &&
          operation.hasFeature(node, 'several_nodes') && { several_nodes: 'true' }),
        ...hold,
      },
      body: JSON.stringify({ ...values, defaults, schedules: own }),
    })
    const declared = readAs(DECLARED, json)
    operation.warnings.push(...declared.warnings)
    return declaredOf(declared)
  }
  const wasReplicated = Object.values(appliedOn).some((incarnation) => isInCatalog({ incarnation }))
  let nodes = await operation.each(able, (node) => declareOn(node, wasReplicated))
  if (!wasReplicated && nodes.some(isInCatalog)) {
    // A node that cannot replicate must know that the others do, before it gets a publish.
    const local = nodes.filter((one) => !isInCatalog(one)).map(({ node }) => node)
    local.push(...operation.takeFailed('SEVERAL_NODES'))
    const told = await operation.each(local, (node) => declareOn(node, true))
    nodes = [...nodes.filter(isInCatalog), ...told]
  }
  if (nodes.length > 0 && nodes.every(isInCatalog)) excuseAbsent(operation)
  if (nodes.some(({ settings }) => Number(settings['partitions']) > 0)) operation.excuseMissed()
  const lowest = (name: keyof Declared['limits']): number =>
    Math.min(...nodes.map(({ limits }) => limits[name]))
  return {
    ...operation.result(nodes),
    changed: nodes.some(({ changed }) => changed),
    settings: nodes[0]?.settings ?? {},
    limits: {
      maxDelayMs: lowest('maxDelayMs'),
      maxRequeueDelayMs: lowest('maxRequeueDelayMs'),
      maxRunTimeMs: lowest('maxRunTimeMs'),
      maxOwnRunTimeMs: lowest('maxOwnRunTimeMs'),
    },
  }
}

/**
 * Creates a missing channel at the position of its declaration, unless a node would refuse that
 * declaration. A topic that does not exist has no past, so its channel needs no position.
 */
export async function startDeclared(
  operation: Operation,
  topic: string,
  channel: string,
  { from, settings, defaults, schedules, version, events }: Declaration,
): Promise<AdminResult> {
  const all = await statsOf(operation, await operation.discover(topic), topic)
  const hasChannel = all.flatMap(({ topics }) =>
    (topics ?? []).map(({ channels }) => channels.some((one) => one.channel_name === channel)),
  )
  if (hasChannel.length === 0) return operation.result([])
  // The declaration itself decides whether it can do without the nodes that did not respond.
  const step = operation.nextStep()
  if (!hasChannel.includes(false)) return step.result([])

  const trial = operation.nextStep()
  const having = await trial.discover(topic)
  await requireOnAll(trial, having, 'jobs', 'declarations')
  const request = {
    method: 'PUT',
    path: '/channel/declare',
    params: { ...targetOf(topic, channel, events), dry_run: 'true' },
    body: JSON.stringify({
      settings: settings && portableSettings(settings),
      defaults: defaults && portableSettings(defaults),
      schedules,
      version,
    }),
  } as const
  await trial.each(having, (node) => trial.transport.request(node, request))
  if (takeRefusals(step, trial)) return step.result([])

  const initial = { kind: 'declaration', body: request.body, events } as const
  const { nodes } = await createChannel(step, topic, channel, { from }, initial)
  // Another instance of the application was faster there.
  step.takeFailed('CHANNEL_EXISTS')
  return step.result(nodes)
}

export function isInCatalog({
  incarnation,
}: {
  readonly incarnation?: string | undefined
}): boolean {
  return incarnation?.startsWith('catalog.') === true
}

function targetOf(topic: string, channel: string, events: boolean | undefined): Params {
  return events === true ? { topic, channel, events: 'true' } : { topic, channel }
}

async function statsOf(
  operation: Operation,
  nodes: readonly string[],
  topic: string,
): Promise<ReturnType<typeof statsIn>[]> {
  const all = await operation.read(nodes, '/stats', statsParams(topic), (json) => ({
    stats: statsIn(json),
  }))
  return all.map(({ stats }) => stats)
}

function declaredOf(body: TypeOf<typeof DECLARED>): Declared {
  const { changed, incarnation, settings, limits } = body
  const values = Object.entries(settings as Record<string, string | number | null>)
  return {
    changed,
    incarnation,
    ...(body.ids_across_keys === true && { idsAcrossKeys: true }),
    settings: Object.fromEntries(values.map(([name, value]) => [name, String(value ?? '')])),
    limits: {
      maxDelayMs: limits.max_delay,
      maxRequeueDelayMs: limits.max_requeue_delay,
      maxRunTimeMs: limits.max_run_time,
      maxOwnRunTimeMs: limits.max_own_run_time,
    },
  }
}
