// nsqd 0.7.0 and earlier cannot say what a change would discard. For them, any lower limit on something stored counts as a loss.

import { deadTopicName, SETTINGS } from '@tsq/broker'
import { isObject } from '@tsq/protocol'

import { counted } from '../common/output.ts'
import type { Loss } from './loss.ts'
import { type ChangeOf, type Difference, type Plan, settingsOf } from './plan.ts'
import type { RunningCluster } from './running.ts'

/** The limits that also apply to what is stored already. */
const LIMITS: Readonly<
  Record<string, 'history' | 'waiting messages' | 'dead letters' | 'records'>
> = {
  retain_for: 'history',
  retain_bytes: 'history',
  ttl: 'waiting messages',
  max_dead: 'dead letters',
  keep_dead_for: 'dead letters',
  keep_finished: 'records',
}

/** @param changes those of one topic, which exists. */
export async function estimatedLosses(
  cluster: RunningCluster,
  changes: readonly ChangeOf<'topic' | 'channel'>[],
  plan: Plan,
): Promise<Loss[]> {
  const losses: Loss[] = []
  for (const change of changes) losses.push(...(await limitLosses(cluster, change, plan)))
  return [
    ...losses,
    ...backlogLosses(
      changes.filter((one) => one.kind === 'channel'),
      plan,
    ),
  ]
}

async function limitLosses(
  cluster: RunningCluster,
  change: ChangeOf<'topic' | 'channel'>,
  { running }: Plan,
): Promise<Loss[]> {
  const channel = change.kind === 'channel' ? change.channel : undefined
  const topic = running.get(change.topic)!
  const channels = topic.channels.filter(({ name }) => channel === undefined || name === channel)
  if (channel !== undefined && channels.length === 0) return []
  const dead = channels.flatMap(
    ({ name }) => running.get(deadTopicName(topic.name, name) ?? '')?.channels ?? [],
  )
  const before = (await cluster.settings(topic.name, channel)).nodes[0]?.settings ?? {}
  const has = {
    history: before['retain_for'] !== '0',
    'waiting messages':
      topic.depth > 0 ||
      channels.some(({ depth, deferred, inFlight }) => depth + deferred + inFlight > 0),
    'dead letters': dead.some(({ depth }) => depth > 0),
    records: await hasRecords(cluster, change, channels),
  }
  const changed = settingsOf(change)
  const losses = change.values
    .filter((one) => one.name in LIMITS && has[LIMITS[one.name]!] && isLowered(one))
    .map(({ name, value }) => ({
      change,
      keys: [name],
      text: `${name}=${value ?? '(unset)'} discards any ${LIMITS[name]} beyond that limit`,
    }))
  const stopsDeadLetters =
    before['when_expired'] === 'dead_letter' && (changed['when_expired'] ?? 'drop') === 'drop'
  if ('when_expired' in changed && stopsDeadLetters && has['waiting messages'])
    losses.push({
      change,
      keys: ['when_expired'],
      text: 'when_expired=drop discards any expired messages',
    })
  const { max_depth: limit, when_full: whenFull } = { ...before, ...changed }
  const drops =
    ('max_depth' in changed || 'when_full' in changed) && limit !== '0' && whenFull !== 'refuse'
  // The size of a backlog is unknown here, so any may exceed a limit in bytes.
  if (drops && [topic, ...channels].some(({ depth }) => depth > (Number(limit) || 0)))
    losses.push({
      change,
      keys: ['max_depth', 'when_full'],
      text: `max_depth=${limit ?? '(unset)'} with when_full=${whenFull ?? '(unset)'} discards any waiting messages beyond that limit`,
    })
  return losses
}

async function hasRecords(
  cluster: RunningCluster,
  change: ChangeOf<'topic' | 'channel'>,
  channels: readonly { readonly name: string }[],
): Promise<boolean> {
  if (!('keep_finished' in settingsOf(change))) return false
  for (const { name } of channels) {
    const { finished } = await cluster.complete(cluster.admin.countMessages(change.topic, name))
    if (finished) return true
  }
  return false
}

function isLowered({ name, old, value }: Difference): boolean {
  // The value that takes its place may come from the topic or from nsqd's configuration file.
  if (value === null) return true
  const after = limitsOf(name, value)
  return (old.length === 0 ? [null] : old).some((one) =>
    limitsOf(name, one).some((limit, at) => limit > (after[at] ?? after[0]!)),
  )
}

/** The numbers in a value. Only `keep_finished` has two. */
function limitsOf(name: string, text: string | null): number[] {
  if (text === null || text === '0') return [name === 'retain_for' ? 0 : Infinity]
  const limit = SETTINGS.find((one) => one.name === name)!.read(text, {
    maxReqTimeoutMs: undefined,
  })
  if (isObject(limit)) return [Number(limit['forMs']), Number(limit['count'])]
  return [typeof limit === 'number' ? limit : Infinity]
}

/** A topic keeps its messages for its first channels. If they all have filters, the rest is gone. */
function backlogLosses(created: readonly ChangeOf<'channel'>[], plan: Plan): Loss[] {
  const [change] = created
  if (change === undefined) return []
  const { channels, depth } = plan.running.get(change.topic)!
  if (channels.length > 0 || depth === 0) return []
  if (created.some((one) => (settingsOf(one)['filter'] ?? 'off') === 'off')) return []
  const text = `any of the topic's ${counted(depth, 'waiting message')} that no filter matches are skipped`
  return [{ change, keys: ['filter'], text }]
}
