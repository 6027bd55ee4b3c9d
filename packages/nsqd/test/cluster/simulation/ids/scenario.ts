// A few ids are added, replaced, updated and cancelled under changing keys. The same script runs on
// one undisturbed node and on a partitioned topic, whose answers and deliveries must be the same.
//
// Without faults a worker runs throughout. With faults it starts at the end, since a crash may repeat deliveries.

import { Random } from '@tsq/testing'

import { FAULTS } from '../actions/faults.ts'
import type { SimulatedNode } from '../node.ts'
import { type Job, JobClient, type Publish, type Response } from './job-client.ts'

const STEPS = 60
const IDS = ['a', 'b', 'c', 'd', 'e']
const KEYS = [0, 1, 2, 3, 4, 5, undefined]
const FAULT_MS = 8_000
const MAX_ATTEMPTS = 100
/** The answer of a call that had to be repeated, and that may have taken effect the first time. */
const REPEATED = 'repeated'

type Step =
  | { readonly kind: 'publish'; readonly publishes: readonly Publish[] }
  | { readonly kind: 'replace' | 'update' | 'cancel' | 'finish'; readonly job: Job }

function scriptOf(random: Random, hasFaults: boolean): Step[] {
  let count = 0
  const newJob = (): Job => ({
    id: random.pick(IDS),
    key: random.pick(KEYS),
    name: `job${count++}`,
  })
  const newPublish = (): Publish => {
    const job = newJob()
    return random.pick<Publish>([
      [job],
      [job, { '##once': job.name }],
      [job, { '##once': job.name, '##reuse': 'true' }],
      [job, { '##replace': job.name }],
      [job, { '##cancel': job.name }],
    ])
  }
  return Array.from({ length: STEPS }, (): Step => {
    if (random.chance(0.5))
      return {
        kind: random.pick(['replace', 'replace', 'update', 'cancel', 'finish'] as const),
        job: newJob(),
      }
    // A worker races with the later publishes of a pipeline, and repeating one is not idempotent.
    // Neither matters if they have different ids and keys.
    const some = Array.from({ length: hasFaults ? 2 : 3 }, newPublish)
    const isFirst = ([job]: Publish, i: number): boolean =>
      i === some.findIndex(([other]) => other.id === job.id || other.key === job.key)
    return { kind: 'publish', publishes: some.filter(isFirst) }
  })
}

/**
 * Partitions store an add whose id another key has, and one node does not. So an add gets the key
 * that has its id. If that depends on which jobs have started, it becomes a replacement.
 */
function withAddsUnderOneKey(script: readonly Step[], hasWorker: boolean): Step[] {
  const keys = new Map<string, Job['key'] | 'unknown'>()
  const replaced = ({ id, key }: Job): void => {
    keys.set(id, hasWorker && keys.has(id) && keys.get(id) !== key ? 'unknown' : key)
  }
  const cancelled = ({ id }: Job): void => {
    if (!hasWorker) keys.delete(id)
  }
  const adapted = (publish: Publish): Publish => {
    const [job, headers] = publish
    if (headers?.['##cancel']) cancelled(job)
    else if (headers?.['##replace'] || !keys.has(job.id)) replaced(job)
    else {
      const key = keys.get(job.id)
      if (key === 'unknown') return [job, { '##replace': job.name }]
      return headers ? [{ ...job, key }, headers] : [{ ...job, key }]
    }
    return publish
  }
  return script.map((step): Step => {
    if (step.kind === 'publish') return { ...step, publishes: step.publishes.map(adapted) }
    if (step.kind === 'cancel') cancelled(step.job)
    if (step.kind === 'replace' || (step.kind === 'update' && keys.has(step.job.id)))
      replaced(step.job)
    return step
  })
}

/**
 * A replacement that waits for a run stays in that run's partition, where another key would not keep
 * its order. So the replacement of a running job gets that job's key.
 */
function withKeysOfRuns(step: Step, running: readonly Job[]): Step {
  const rekeyed = (job: Job): Job => {
    const earlier = running.find(({ id }) => id === job.id)
    return earlier === undefined ? job : { ...job, key: earlier.key }
  }
  if (step.kind !== 'publish')
    return step.kind === 'replace' || step.kind === 'update'
      ? { ...step, job: rekeyed(step.job) }
      : step
  const publishes = step.publishes.map((publish): Publish => {
    const [job, headers] = publish
    return headers?.['##replace'] ? [rekeyed(job), headers] : publish
  })
  return { ...step, publishes }
}

async function untilAnswered(
  { cluster }: JobClient,
  call: (node: SimulatedNode) => Promise<Response>,
): Promise<Response & { readonly isRepeated: boolean }> {
  for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
    const response = await cluster.timeline.wait(call(cluster.random.pick(cluster.listening)))
    if (response.status !== 0 && response.status !== 503)
      return { ...response, isRepeated: attempt > 0 }
    await cluster.timeline.pass(500)
  }
  throw new Error('a call never succeeds')
}

/** @param disturb called just before the step changes anything. */
async function answerOf(client: JobClient, step: Step, disturb: () => void): Promise<string> {
  if (step.kind === 'finish') {
    client.finishRunning()
    return 'finished'
  }
  let query = ''
  if (step.kind === 'update') {
    const { id = '0'.repeat(16) } = await untilAnswered(client, (node) =>
      client.find(node, step.job.id),
    )
    query = `&if_id=${id}`
  }
  disturb()
  const { status, result, cancelled, isRepeated } = await untilAnswered(client, async (node) => {
    if (step.kind === 'publish')
      return { status: (await client.publish(node, ...step.publishes)) ? 200 : 0 }
    return step.kind === 'cancel'
      ? client.cancel(node, step.job.id)
      : client.replace(node, step.job, query)
  })
  return isRepeated ? REPEATED : JSON.stringify({ status, result, cancelled })
}

/** Returns a line for each answer, and one for each key's deliveries. */
async function run(
  client: JobClient,
  script: readonly Step[],
  worksAtEnd: boolean,
  faultChance: number,
): Promise<string[]> {
  const { cluster } = client
  const { random, timeline } = cluster
  const faults = [FAULTS['kill']!, FAULTS['kill']!, FAULTS['resetDirect']!, restart]
  const lines: string[] = []
  let calmMs = 0
  const disturb = (): void => {
    if (timeline.now < calmMs || !random.chance(faultChance)) return
    calmMs = timeline.now + FAULT_MS + 2_000
    timeline.after(random.below(25), () =>
      random.pick(faults)(cluster, random.pick(cluster.listening), FAULT_MS),
    )
  }
  if (!worksAtEnd) client.work()
  for (const step of script) {
    await timeline.pass(700)
    lines.push(await answerOf(client, withKeysOfRuns(step, client.running), disturb))
  }
  await timeline.pass(Math.max(calmMs - timeline.now, 1_000))
  if (worksAtEnd) client.work()
  await client.drain()
  for (const key of KEYS) {
    const names = client.delivered.filter((job) => job.key === key).map(({ name }) => name)
    lines.push(`key ${key}: ${(key === undefined ? names.toSorted() : names).join()}`)
  }
  return lines
}

function restart(cluster: JobClient['cluster'], node: SimulatedNode): void {
  void node.stop().then(() => cluster.restart(node))
}

/** Resolves to the violations. */
export async function runIds(seed: number, hasFaults: boolean): Promise<string[]> {
  const random = new Random(seed)
  const script = withAddsUnderOneKey(scriptOf(random, hasFaults), !hasFaults)
  const expected = await run(await JobClient.start(seed, {}), script, hasFaults, 0)
  const client = await JobClient.start(seed, { partitions: random.pick([2, 3, 5]) })
  const actual = await run(client, script, hasFaults, hasFaults ? 0.4 : 0)
  const differences = actual.flatMap((line, i) =>
    line === expected[i] || (hasFaults && line === REPEATED)
      ? []
      : `${JSON.stringify(script[i] ?? 'deliveries')}: ${line}, but on one node ${expected[i]}`,
  )
  return [...client.cluster.history.violations, ...differences]
}
