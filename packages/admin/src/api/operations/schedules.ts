import { jsonText } from '@tsq/protocol/calls'

import { readAs } from '../../responses/fields.ts'
import { INFO } from '../../responses/nodes.ts'
import { SCHEDULE, type ScheduleBody, SCHEDULES } from '../../responses/schedules.ts'
import type { Json } from '../../shapes.ts'
import { invalid } from '../arguments.ts'
import { nodesUnasked } from '../departed.ts'
import { AdminError } from '../error.ts'
import { type OnNode, Operation } from '../operation.ts'
import { MayBeRestarting, RESTART_MS } from '../restart-wait.ts'
import type { Schedule, ScheduleChange, ScheduleDefinition } from '../schedule-types.ts'
import { type AdminRequest, describeFailures } from '../transport.ts'
import type { AdminResult, NodeFailure, TotalResult } from '../types.ts'

const FIELDS =
  'topic body key id jobName priority maxAttempts retry maxRunTime cron zone every missed maxMissed'.split(
    ' ',
  )

/** A set of schedules: a node's own, or its cluster's. */
interface Store {
  readonly node: string
  readonly isCluster: boolean
  readonly schedules: readonly Schedule[]
}

export async function listSchedules(
  operation: Operation,
): Promise<TotalResult<{ readonly schedules: readonly Schedule[] }>> {
  const stores = await readStores(operation)
  const schedules = stores.flatMap((store) => store.schedules)
  schedules.sort((a, b) => Number(a.name > b.name) - Number(a.name < b.name))
  const nodes = stores.map((store) => ({ node: store.node, schedules: store.schedules }))
  return { ...operation.result(nodes), schedules }
}

/** @param mayWait whether to throw {@link MayBeRestarting} instead of creating the schedule. */
export async function setSchedule(
  operation: Operation,
  name: string,
  definition: ScheduleDefinition,
  mayWait: boolean,
): Promise<TotalResult<ScheduleChange>> {
  const unknown = Object.keys(definition).find((field) => !FIELDS.includes(field))
  if (unknown !== undefined) invalid(`unknown field "${unknown}": expected ${FIELDS.join(', ')}`)
  const { topic, body, jobName, maxAttempts, maxRunTime, maxMissed, ...rest } = definition
  // JSON would turn NaN and Infinity into null, which means the default.
  if (Number.isNaN(maxMissed)) invalid('invalid maxMissed: NaN')
  for (const [field, value] of Object.entries({ priority: rest.priority, maxAttempts }))
    if (!Number.isFinite(value ?? 0)) invalid(`invalid ${field}: ${value}`)
  for (const [field, value] of Object.entries({ id: rest.id, maxRunTime }))
    if (typeof (value ?? '') !== 'string') invalid(`invalid ${field}: must be a string`)
  const text =
    typeof body === 'string' || body === undefined ? body : jsonText('the body', body, invalid)
  const request = {
    method: 'PUT',
    path: '/schedule',
    params: { name, topic },
    body: JSON.stringify({
      ...rest,
      body: text,
      job_name: jobName,
      max_attempts: maxAttempts,
      max_run_time: maxRunTime,
      max_missed: maxMissed,
    }),
  } as const
  const stores = await readStores(operation, name)
  const holders = stores.filter(({ schedules }) => schedules.length > 0)
  const isNew = holders.length === 0
  const targets = isNew ? await homeForNew(operation, stores) : holders
  if (isNew) expectAllResponded(operation, name)
  // Any node may have the schedule, since a schedule gives its node the topic only with its first run.
  if (isNew && mayWait && !targets[0]!.isCluster)
    await expectNoneRestarting(operation, undefined, name)
  return send(
    operation,
    targets,
    () => request,
    (json, store) => {
      const response = responseIn(operation, json)
      return { ...scheduleOf(response, store), changed: response.changed ?? false }
    },
  )
}

/**
 * The store that gets a new schedule, or none if there is no store. Every caller picks the same
 * one, so that concurrent calls create one schedule. A draining node would take it along.
 */
async function homeForNew(operation: Operation, stores: readonly Store[]): Promise<Store[]> {
  if (stores.length < 2 || stores[0]!.isCluster) return stores.slice(0, 1)
  const step = new Operation(operation.transport, true)
  for (const store of stores) {
    const [info] = await step.read([store.node], '/info', {}, (json) => readAs(INFO, json))
    if (info?.draining !== true) return [store]
  }
  operation.warnings.push('every node is draining, so a new schedule ends with its node')
  return stores.slice(0, 1)
}

/**
 * For each node that has schedules of the topic or is to get some, which of `names` it gets. The choice is that of {@link setSchedule},
 * except that a schedule which runs on several nodes is given to one. The others then delete it, unless an operator has defined it.
 *
 * @param appliedOn the nodes for which the declaration is a repetition, and changes nothing.
 * @param isVersioned also lists the nodes that get none, so that they refuse a lower version's schedules.
 * @param mayWait as in {@link setSchedule}.
 */
export async function nodesForSchedules(
  operation: Operation,
  topic: string,
  names: readonly string[],
  isVersioned: boolean,
  appliedOn: readonly string[],
  mayWait: boolean,
): Promise<Map<string, string[]>> {
  const warned = operation.warnings.length
  const stores = await readStores(operation)
  // They may be about any schedule.
  operation.warnings.length = warned
  const having = stores.filter(({ schedules }) => schedules.some((one) => one.topic === topic))
  const byNode = new Map<string, string[]>(
    (isVersioned ? stores : having).map(({ node }) => [node, []]),
  )
  let home: Store[] | undefined
  for (const name of names) {
    const holders = stores.filter(({ schedules }) => schedules.some((one) => one.name === name))
    if (holders.length === 0) expectAllResponded(operation, name)
    if (holders.length === 0 && home === undefined) {
      home = await homeForNew(operation, stores)
      if (mayWait && home.some(({ node, isCluster }) => !isCluster && !appliedOn.includes(node)))
        await expectNoneRestarting(operation, topic, name)
    }
    const targets =
      holders.length > 0 ? await withoutCopies(operation, holders, topic, name) : home!
    for (const { node } of targets) byNode.getOrInsert(node, []).push(name)
  }
  return byNode
}

/** @throws {MayBeRestarting} if a node that was not asked may have the schedule, and may be back soon. */
async function expectNoneRestarting(
  operation: Operation,
  topic: string | undefined,
  name: string,
): Promise<void> {
  const recent = (await nodesUnasked(operation, topic)).filter(({ awayMs }) => awayMs! < RESTART_MS)
  if (recent.length === 0) return
  const reasons = recent.map(({ node, kind }) =>
    kind === 'nsqd' ? `${node} may be restarting` : `nsqlookupd ${node} may not list every node`,
  )
  const why = [...new Set(reasons)].toSorted().join(', ')
  throw new MayBeRestarting(
    `cannot tell whether schedule ${name} exists, for up to a minute: ${why}`,
  )
}

/**
 * Of the nodes that each run a schedule, keeps the one that has been up longest. The others have returned
 * with the definition of before their absence. Every caller chooses alike, so they do not delete all copies.
 */
async function withoutCopies(
  operation: Operation,
  holders: readonly Store[],
  topic: string,
  name: string,
): Promise<readonly Store[]> {
  const running = holders.filter(
    ({ isCluster, schedules }) =>
      !isCluster &&
      schedules.some((one) => one.name === name && one.topic === topic && !one.paused),
  )
  if (running.length < 2) return holders
  const nodes = running.map(({ node }) => node).toSorted()
  const starts = await operation.read(nodes, '/info', {}, (json) => ({
    at: readAs(INFO, json).start_time,
  }))
  expectAllResponded(operation, name)
  const kept = starts.toSorted((a, b) => a.at - b.at)[0]!.node
  return holders.filter((one) => one.node === kept || !running.includes(one))
}

export async function actOnSchedule(
  operation: Operation,
  action: 'show' | 'pause' | 'unpause' | 'run',
  name: string,
): Promise<TotalResult<Schedule>> {
  const holders = await findHolders(operation, name)
  const route = action === 'show' ? ({ method: 'GET', path: '/schedule' } as const) : post(action)
  return send(
    operation,
    action === 'run' ? holders.slice(0, 1) : holders,
    (store) => ({ ...route, params: paramsOf(store) }),
    (json, store) => scheduleOf(responseIn(operation, json), store),
  )
}

export async function deleteSchedule(operation: Operation, name: string): Promise<AdminResult> {
  const holders = await findHolders(operation, name)
  return send(
    operation,
    holders,
    (store) => ({ ...post('delete'), params: paramsOf(store) }),
    () => ({}),
  )
}

function post(action: string): Pick<AdminRequest, 'method' | 'path'> {
  return { method: 'POST', path: `/schedule/${action}` }
}

function paramsOf({ schedules: [schedule] }: Store): AdminRequest['params'] {
  return { name: schedule!.name, topic: schedule!.topic }
}

/** The cluster's store, as one of its nodes reports it, and then those of the nodes without replication. */
async function readStores(operation: Operation, name?: string): Promise<Store[]> {
  const features = await operation.features(await operation.allNodes())
  const able = [...features].filter(([, all]) => all.includes('schedules')).map(([node]) => node)
  operation.expectSome(able, 'NOT_SUPPORTED', 'no nsqd supports schedules')
  const params = name === undefined ? {} : { name }
  const all = await operation.read(able, '/schedules', params, (json, node) => {
    const { cluster: isCluster, schedules: listed } = readAs(SCHEDULES, json)
    // Other operations get them with their own response, which is newer.
    if (name === undefined) for (const one of listed) noteWarnings(operation, one)
    return { isCluster, schedules: listed.map((one) => scheduleOf(one, { node, isCluster })) }
  })
  const cluster = all.filter(({ isCluster }) => isCluster).slice(0, 1)
  // Any one node speaks for a cluster.
  if (cluster.length > 0) tolerateFailures(operation)
  const stores = [...cluster, ...all.filter(({ isCluster }) => !isCluster)]
  warnOfDuplicates(operation, stores)
  return stores
}

/** Reads the response about one schedule, and passes its warnings on. */
function responseIn(operation: Operation, json: Json): ScheduleBody {
  const schedule = readAs(SCHEDULE, json)
  noteWarnings(operation, schedule)
  return schedule
}

function noteWarnings(operation: Operation, { name, warnings = [] }: ScheduleBody): void {
  for (const text of warnings) operation.warnings.push(`schedule ${name}: ${text}`)
}

function tolerateFailures({ failed, warnings }: Operation): void {
  for (const { node, message } of failed.splice(0)) warnings.push(`skipped ${node}: ${message}`)
}

function warnOfDuplicates({ warnings }: Operation, stores: readonly Store[]): void {
  const nodesByName = new Map<string, string[]>()
  for (const { node, schedules } of stores) {
    for (const { name } of schedules) nodesByName.getOrInsert(name, []).push(node)
  }
  for (const [name, nodes] of nodesByName) {
    if (nodes.length === 1) continue
    warnings.push(
      `schedule ${name} is on ${nodes.join(' and ')}, and each publishes its own message`,
    )
  }
}

async function findHolders(operation: Operation, name: string): Promise<Store[]> {
  const holders = (await readStores(operation, name)).filter(
    ({ schedules }) => schedules.length > 0,
  )
  if (holders.length > 0) return holders
  expectAllResponded(operation, name)
  throw new AdminError('SCHEDULE_NOT_FOUND', `there is no schedule ${name}`, operation.result([]))
}

function expectAllResponded(operation: Operation, name: string): void {
  if (operation.failed.length === 0) return
  const message = `cannot tell whether schedule ${name} exists: ${describeFailures(operation.failed)}`
  throw new AdminError('UNREACHABLE', message, operation.result([]))
}

/** The total is the first store's response. Without any response it throws, even with `allowPartial`. */
async function send<T extends object>(
  operation: Operation,
  stores: readonly Store[],
  requestOf: (store: Store) => AdminRequest,
  parse: (json: Json, store: Store) => T,
): Promise<TotalResult<T>> {
  tolerateFailures(operation)
  const byNode = new Map(stores.map((store) => [store.node, store]))
  const nodes: OnNode<T>[] = await operation.each([...byNode.keys()], async (node) => {
    const store = byNode.get(node)!
    return parse(await operation.transport.request(node, requestOf(store)), store)
  })
  const result = operation.result(nodes)
  if (nodes.length === 0) throw errorOf(result.failed[0]!, result)
  const { node: _, ...total } = nodes[0]!
  return { ...(total as T), ...result }
}

function errorOf({ node, code, message }: NodeFailure, result: AdminResult): AdminError {
  const detail = message.replace(`${code}: `, '')
  if (code === 'INVALID_SCHEDULE') return new AdminError('INVALID_ARGUMENT', detail)
  if (code === 'SCHEDULE_NOT_FOUND' || code === 'SCHEDULE_CONFLICT') {
    return new AdminError(code, detail, result)
  }
  return new AdminError('INCOMPLETE', `failed on ${node}: ${message}`, result)
}

function scheduleOf(
  schedule: ScheduleBody,
  { node, isCluster }: Pick<Store, 'node' | 'isCluster'>,
): Schedule {
  const { name, topic, body, key, cron, zone, every, missed, paused, configured } = schedule
  return {
    name,
    topic,
    body,
    key,
    ...(schedule.id && { id: schedule.id }),
    ...(schedule.job_name && { jobName: schedule.job_name }),
    ...(schedule.priority && { priority: schedule.priority }),
    ...(schedule.max_attempts && { maxAttempts: schedule.max_attempts }),
    ...(schedule.retry && { retry: schedule.retry }),
    ...(schedule.max_run_time && { maxRunTime: schedule.max_run_time }),
    cron,
    zone,
    every,
    missed,
    maxMissed: schedule.max_missed || undefined,
    paused,
    configured,
    ...(schedule.declared && { declared: true }),
    replicated: isCluster,
    owner: isCluster ? schedule.owner || undefined : node,
    next: schedule.next,
    last: schedule.last || undefined,
    runs: schedule.runs,
    requested: schedule.requested,
    skipped: schedule.skipped ?? undefined,
    ...(schedule.overlaps && { overlaps: schedule.overlaps }),
    error: schedule.error || undefined,
  }
}
