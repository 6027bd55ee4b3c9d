// The two changes of NSQ's nsqadmin that work on nsqlookupd's registrations, and so not through Admin.

import { create, httpAddressOf, type NodeResult, type PartialResult, tombstone } from '@tsq/admin'
import { counted, type Outcome, outcomeOf, type Preview, wordsOf } from '@tsq/admin/changes'
import { HttpError } from '@tsq/daemon'

import { nodeResults, notReached, orAbsent } from '../../actions/cluster-admin.ts'
import type { Action, Plan } from '../../actions/plan.ts'
import { nodeReports } from '../../sampler/warnings.ts'
import type { Target, WriteContext } from '../context.ts'

type Steps = PartialResult<readonly NodeResult[]>

export function creation(context: WriteContext, target: Target): Plan {
  const { admin, cluster, sampler } = context
  const { topic, channel } = target
  const { subject } = wordsOf(target)
  const creating: Action = { name: 'create_topic', topic }
  /** Whether discovery knows the name, and the nodes that have it. */
  const look = async () => {
    const list = channel === undefined ? cluster.topics() : cluster.channels(topic)
    // A server that fails here fails for the creation too, which reports it.
    const [names, stats] = await Promise.all([
      list.then(({ value }) => value).catch(() => undefined),
      admin.stats({ topic }).catch(() => undefined),
    ])
    const having = (stats?.nodes ?? []).filter(({ topics }) =>
      topics.some(
        ({ channels }) => channel === undefined || channels.some(({ name }) => name === channel),
      ),
    )
    return {
      isKnown: names?.includes(channel ?? topic) === true,
      having: having.map(({ node }) => node),
    }
  }
  return {
    action:
      channel === undefined
        ? creating
        : { name: 'create_channel', topic, channel, notifyFirst: creating },
    async preview() {
      const gaps = channel === undefined ? [] : await notReached(cluster, sampler, 'repeat')
      const summary = (await look()).isKnown
        ? `Creates ${subject} wherever it is missing. It is known already.`
        : `Creates ${subject}.`
      return { effect: 'change', summary, notes: [], gaps }
    },
    async apply() {
      const { isKnown, having } = await look()
      const { missed, nodes, ...steps } = await createOnServers(context, target)
      const later = nodes.length > 0 ? '' : ' It appears on an nsqd with its first message.'
      const outcome = outcomeOfSteps(
        steps,
        isKnown && nodes.every((node) => having.includes(node))
          ? { kind: 'unchanged', summary: `Nothing was created: ${subject} exists already.` }
          : { kind: 'done', summary: `Created ${subject}.${later}` },
        missed,
      )
      return { value: steps.value, warnings: [...steps.warnings, ...missed], outcome }
    },
  }
}

async function createOnServers(
  { admin, cluster, sampler }: WriteContext,
  { topic, channel }: Target,
): Promise<Steps & { readonly missed: readonly string[]; readonly nodes: readonly string[] }> {
  // As in NSQ, only nsqlookupd learns the name. That is not enough if clients may not create the topic.
  await sampler.first()
  const needsTopic = nodeReports(sampler).some(({ node }) => node?.auto_create_topics === false)
  if (!needsTopic) {
    const steps = await create(cluster, topic, channel)
    const missed = channel === undefined ? [] : await notReached(cluster, sampler, 'repeat')
    return { ...steps, missed, nodes: nsqdsIn(steps.value) }
  }
  const onNodes = nodeResults(await orAbsent(admin.createTopic(topic)))
  const { value, warnings } = await create(cluster, topic, channel)
  const failed = onNodes.value.filter(({ ok }) => !ok)
  return {
    value: [...value, ...failed],
    warnings: [...warnings, ...onNodes.warnings],
    missed: [],
    nodes: nsqdsIn([...value, ...onNodes.value]),
  }
}

function nsqdsIn(steps: readonly NodeResult[]): string[] {
  return steps.filter(({ kind }) => kind === 'nsqd').map(({ node }) => node)
}

export function tombstoning({ cluster }: WriteContext, topic: string, node: string): Plan {
  // Accept only nodes of the cluster, so that users cannot make nsqadmin connect to arbitrary addresses.
  const findNode = async () => {
    const { value, warnings } = await cluster.nodes()
    const info = value.find((one) => httpAddressOf(one) === node)
    if (info === undefined) throw new HttpError(404, 'NODE_NOT_FOUND')
    return { info, warnings, hasTopic: info.topics?.some((one) => one.topic === topic) === true }
  }
  return {
    action: { name: 'tombstone_topic_producer', topic, node },
    async preview(): Promise<Preview> {
      const stats = await cluster.stats([(await findNode()).info], { topic })
      const own = stats.value.find(({ topic_name: name }) => name === topic)
      if (own === undefined) {
        const summary = `Nothing to do: ${node} does not have topic ${topic}.`
        return { effect: 'none', summary, notes: [], gaps: [] }
      }
      const count = (own.channels ?? []).reduce(
        (sum, one) => sum + one.depth + one.deferred_count + one.in_flight_count,
        own.depth,
      )
      return {
        effect: 'loss',
        summary: `Hides topic ${topic} on ${node} from consumers, and deletes it there with its ${counted(count, 'unfinished message')}.`,
        notes: [
          'stop its producers on that node first, or they will create it again',
          'a replicated topic is not deleted: the node hands it over instead',
        ],
        gaps: [],
      }
    },
    async apply() {
      const { warnings, hasTopic } = await findNode()
      const done = await tombstone(cluster, node, topic)
      const steps = { value: done.value, warnings: [...warnings, ...done.warnings] }
      const summary = `Nothing was deleted: ${node} does not have topic ${topic}.`
      const isDeleted = done.value.some(({ kind, ok }) => kind === 'nsqd' && ok)
      const outcome: Outcome =
        hasTopic || isDeleted
          ? outcomeOfSteps(
              steps,
              { kind: 'done', summary: `Tombstoned topic ${topic} on ${node}.` },
              [],
            )
          : { status: 'unchanged', summary, notes: [], gaps: [] }
      return { ...steps, outcome }
    },
  }
}

/** @param missed warnings of nodes that have left discovery. */
function outcomeOfSteps(
  { value, warnings }: Steps,
  wording: Parameters<typeof outcomeOf>[1],
  missed: readonly string[],
) {
  const failed = value
    .filter(({ ok }) => !ok)
    .map(({ node, kind, error = '' }) => ({ node, kind, code: 'UNREACHABLE', message: error }))
  const coverage = {
    nodes: value.filter(({ ok }) => ok),
    failed,
    warnings: warnings.filter((text) => !failed.some(({ message }) => text.includes(message))),
    ...(missed.length > 0 && { departed: { node: '', ageMs: 0, warning: missed.join('\n') } }),
  }
  return outcomeOf(coverage, wording)
}
