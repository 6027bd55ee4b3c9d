// The routes for whole topics, channels and schedules, with `cluster=true`. The catalog brings most of
// their changes to the other nodes, so one node that has the topic or channel carries them out.

import { hasGuaranteedBacklog, mergePreviews, mergeQueueDiscards } from '@tsq/admin/merging'
import type { ResponseBody } from '@tsq/admin/responses'
import type { StatsSnapshot } from '@tsq/admin/stats'
import { filterOf } from '@tsq/broker'
import { HttpError, HttpRequest, type Route } from '@tsq/daemon'
import { type ChannelName, isEphemeralName } from '@tsq/protocol'

import { isDeclaredQueue } from '../../declare/declaration.ts'
import { changeIn } from '../admin/change-preview.ts'
import { mayRead, requireReader, revealsContent } from '../admin/filter-changes.ts'
import { channelsIn } from '../admin/initial-settings.ts'
import { forwardedSeekParams } from '../admin/seek-routes.ts'
import { paramsOf } from '../params.ts'
import { checkChange, settingsIn } from '../setting-checks.ts'
import type { HttpHost } from '../host.ts'
import { declarationIn } from '../jobs/declare-route.ts'
import { readersOf } from '../spec/parameter.ts'
import { dryRun, filterPreview } from '../spec/parameters.ts'
import { incomplete, Inquiry, localMarks, type Marks, total } from './inquiry.ts'

type Response = Promise<object | undefined>

const DRY_RUN = { params: { dry_run: 'true' } }
const isPreview = readersOf({ optional: filterPreview }).preview
const changing = paramsOf('PUT /topic/settings')
const isDryRun = readersOf({ optional: dryRun }).dry_run

/** Runs the route here, with the caller's own request. */
export async function here({ request, members }: Inquiry, _host: HttpHost, route: Route): Response {
  const missing = async (): Promise<string[]> =>
    members.isReplicated && isEphemeralName(request.query.get('channel') ?? '')
      ? ['an ephemeral channel belongs to one node']
      : members.outsiders(undefined)
  try {
    return marked((await route.handle(request)) as object | undefined, localMarks(await missing()))
  } catch (error) {
    const reasons = error instanceof HttpError && error.status === 404 ? await missing() : []
    throw reasons.length > 0
      ? incomplete([`${(error as Error).message} on this node`, ...reasons])
      : error
  }
}

/** An empty response, as NSQ's routes give, stays empty unless a part is missing. */
function marked(body: object | undefined = {}, marks: Marks): object | undefined {
  const isEmpty = Object.keys(body).length === 0 && marks.missing === undefined
  return isEmpty ? undefined : { ...body, ...marks }
}

/** Runs the route on a node that has its topic and channel. A local topic need not be on every node. */
export async function atHolder(inquiry: Inquiry, host: HttpHost, route: Route): Response {
  const params = route.path === '/channel/create' ? inquiry.given('topic') : namesOf(inquiry, route)
  const topic = host.broker.find(params['topic'] ?? '')
  const channel = params['channel'] as ChannelName | undefined
  const isHere = topic !== undefined && (channel === undefined || topic.channels.has(channel))
  if (
    isHere ||
    !inquiry.members.isReplicated ||
    isEphemeralName(inquiry.request.query.get('channel') ?? '')
  )
    return here(inquiry, host, route)
  const having = await inquiry.askAll({ route: 'GET /topic/settings', params })
  const [holder] = having.found
  if (holder !== undefined) return marked(await inquiry.askOne(holder.member), { scope: 'cluster' })
  if (!having.isComplete) throw having.incomplete()
  // The handler recognizes a repeated deletion, and otherwise responds with 404.
  return here(inquiry, host, route)
}

function namesOf(inquiry: Inquiry, { path }: Route): ReturnType<Inquiry['given']> {
  const takesChannel = path.startsWith('/channel/') || path === '/topic/settings'
  return takesChannel ? inquiry.given('topic', 'channel') : inquiry.given('topic')
}

export async function changeSettings(inquiry: Inquiry, host: HttpHost, route: Route): Response {
  const { request, members } = inquiry
  if (!request.query.has('channel')) {
    const asksAll = members.isReplicated && isPreview(request) && isDryRun(request)
    return asksAll ? previewChange(inquiry, host) : here(inquiry, host, route)
  }
  if (members.isReplicated && isPreview(request)) return previewFilter(inquiry, host)
  if (members.isReplicated && isFilterOfProtected(request, host)) {
    // Whether a node refuses would tell as much as a preview.
    if (!mayRead(request, changing.topic(request), changing.channel(request)!))
      await previewFilter(inquiry, host)
    // Each node refuses only for its own waiting messages.
    const answers = await inquiry.askAll(DRY_RUN)
    answers.require()
  }
  return atHolder(inquiry, host, route)
}

/** Whether the request may give a protected channel a filter that skips waiting messages. */
function isFilterOfProtected({ query, body }: HttpRequest, { broker }: HttpHost): boolean {
  const channel = broker
    .find(query.get('topic') ?? '')
    ?.channels.get(query.get('channel') as ChannelName)
  return channel?.settings.isProtected !== false && (settingsIn(body)['filter'] ?? 'off') !== 'off'
}

async function previewFilter(inquiry: Inquiry, { broker }: HttpHost): Response {
  const { request } = inquiry
  const question = isPreview(request) ? {} : { params: { ...DRY_RUN.params, preview: 'true' } }
  const { bodies, marks } = (await inquiry.askAll<ResponseBody<'Settings'>>(question)).require()
  // Only this node knows the caller's permissions.
  const [topic, channel] = [changing.topic(request), changing.channel(request)!]
  const target = { topic, channel, of: 'channel' } as const
  const values = checkChange(settingsIn(request.body), target, broker.topicRules.limits)
  const filter = filterOf(values['filter'])
  for (const { preview, settings } of bodies) {
    if (revealsContent(preview!, filter, filterOf(String(settings['filter']))))
      requireReader(request, topic, channel)
  }
  const all = bodies.map(({ preview }) => preview!)
  const preview = {
    waiting: total(all, 'waiting'),
    skipped: total(all, 'skipped'),
    unchecked: total(all, 'unchecked'),
  }
  return { ...bodies[0], preview, ...marks }
}

async function previewChange(inquiry: Inquiry, host: HttpHost): Response {
  // Only this node knows the caller's permissions.
  changeIn(host, inquiry.request, changing.topic(inquiry.request))
  const { bodies, marks } = (await inquiry.askAll<ResponseBody<'Settings'>>()).require()
  return { ...bodies[0], ...mergePreviews(bodies), ...marks }
}

export function remove(inquiry: Inquiry, host: HttpHost, route: Route): Response {
  if (isDryRun(inquiry.request)) return countDiscarded(inquiry, host, route)
  // A tombstone is meant for the node that gets it.
  return (inquiry.request.query.has('tombstone') ? here : atHolder)(inquiry, host, route)
}

/** Only a partitioned topic can be emptied as a whole. For any other, the request is refused unless this is its only node. */
export async function empty(inquiry: Inquiry, host: HttpHost, route: Route): Response {
  const { request } = inquiry
  const topic = request.query.get('topic')
  const isWhole = topic === undefined || host.broker.find(topic)?.settings.isPartitioned === true
  if (!isWhole && (await mayBeElsewhere(inquiry, host, topic))) {
    const detail =
      'parameter "cluster" cannot empty a local topic, which other nodes may have too; nothing was discarded. ' +
      'Send the request without it to each node, or use "tsq topic empty" or "tsq channel empty"'
    throw new HttpError(400, 'UNSUPPORTED_ARG', {}, detail)
  }
  return (isDryRun(request) ? countDiscarded : here)(inquiry, host, route)
}

/** Whether another node, running or not, may have messages of a topic without a leader. */
async function mayBeElsewhere(
  { members }: Inquiry,
  { replication }: HttpHost,
  topic: string,
): Promise<boolean> {
  if ((await members.outsiders(topic)).length > 0) return true
  if (!members.isReplicated) return false
  return members.all().length > 1 || replication!.holdingsOf(topic).neededStreams?.length !== 1
}

async function countDiscarded(inquiry: Inquiry, host: HttpHost, route: Route): Response {
  if (!inquiry.members.isReplicated) return here(inquiry, host, route)
  const { bodies, marks } = (await inquiry.askAll<ResponseBody<'Discarded'>>()).require()
  const queue = mergeQueueDiscards(bodies)
  return { messages: total(bodies, 'messages'), ...(queue && { queue }), ...marks }
}

/** The same request, for a response that says why it covers no other node. */
function alone({ request, members }: Inquiry, reason: string): Inquiry {
  return new Inquiry(request, { ...members, outsiders: () => Promise.resolve([reason]) })
}

function isPartitioned({ request }: Inquiry, { broker }: HttpHost): boolean {
  return broker.find(request.query.get('topic') ?? '')?.router !== undefined
}

export function createChannel(inquiry: Inquiry, host: HttpHost, route: Route): Response {
  // Only this node knows the caller's permissions.
  channelsIn(inquiry.request)
  return (inquiry.request.query.has('from') ? move : atHolder)(inquiry, host, route)
}

/** `/channel/seek`, and `/channel/create` with `from`. One request moves all partitions, so their leaders count beforehand. */
export async function move(inquiry: Inquiry, host: HttpHost, route: Route): Response {
  const { request, members } = inquiry
  if (!members.isReplicated || isEphemeralName(request.query.get('channel') ?? ''))
    return here(inquiry, host, route)
  if (!isPartitioned(inquiry, host)) {
    const reason = 'the topic has no leader in the cluster, so a position holds on one node only'
    return here(alone(inquiry, reason), host, route)
  }
  type Position = Partial<ResponseBody<'Position'>>
  const stated = forwardedSeekParams(request, host.broker.clock.wallMs())
  const counting = { ...DRY_RUN.params, ...stated }
  const { found, bodies } = (await inquiry.askAll<Position>({ params: counting })).require()
  const [first] = found.toSorted((a, b) => ((a.body.time ?? '~') < (b.body.time ?? '~') ? -1 : 1))
  const { member, body } = first!
  // Only its leader knows a message id. The other partitions move to the time of that message.
  const others = body.time
    ? members.all().filter(({ node }) => !found.some((one) => one.node === node))
    : []
  const params = { ...counting, [route.path === '/channel/seek' ? 'to' : 'from']: body.time! }
  bodies.push(
    ...(await Promise.all(others.map((one) => inquiry.askOne<Position>(one, { params })))),
  )
  if (!isDryRun(request)) await inquiry.askOne(member, { params: stated })
  // A channel that exists already is not moved.
  if (body.messages === undefined) return undefined
  const counts = { messages: total(bodies, 'messages'), skipped: total(bodies, 'skipped') }
  return { ...body, ...counts, scope: 'cluster' }
}

/** Leaves out the default for `partitions` if a node has pending messages with an order or ids. */
export async function declare(inquiry: Inquiry, host: HttpHost, route: Route): Response {
  const { request, members } = inquiry
  const { partitions, ...defaults } = declarationIn(request).defaults ?? {}
  // A default never partitions a topic that is declared already.
  const topic = host.broker.find(request.query.get('topic') ?? '')
  const isDecided = isPartitioned(inquiry, host) || (topic !== undefined && isDeclaredQueue(topic))
  if (!partitions || !members.isReplicated || isDecided) return here(inquiry, host, route)
  const params = {
    ...inquiry.given('topic'),
    format: 'json',
    include_clients: 'false',
    include_mem: 'false',
  }
  // A node that is down must not keep an application from starting.
  const { bodies } = await inquiry.askAll<StatsSnapshot>({ route: 'GET /stats', params })
  if (!hasGuaranteedBacklog(bodies)) return here(inquiry, host, route)
  const body = Buffer.from(JSON.stringify({ ...settingsIn(request.body), defaults }))
  return here(new Inquiry(new HttpRequest(request.raw, request.params, body), members), host, route)
}
