// Plays a course of faults that come and go, while clients use every partition.

import type { Random } from '@tsq/testing'

import { channelOf, type Clients } from '../clients.ts'
import { type Load, type LoadName, PARTITIONS, RECOVERY_MS, sendsAt } from '../load.ts'
import {
  drain,
  NATS_LEADERS,
  type Outcome,
  placeLeaders,
  type Row,
  startClients,
  startMachines,
  watchControl,
} from '../scenario.ts'
import { type Course, COURSES } from './courses.ts'

/** Every key gets a message within this time of the start of each round. */
const ONSET_MS = 200
/** If that message takes this long, the shortest dropout has paused it. */
const PAUSED_MS = 1_500
/** The messages of each key and round besides that one. */
const FURTHER_MESSAGES: Readonly<Record<LoadName, number>> = { light: 1, medium: 2, full: 5 }
/** Nothing more is sent in a longer round, and the last one ends after this long. */
const BUSY_MS = 45_000

/** Rare dropouts take long to play, so they have only the hardest place of the NATS leaders. */
export const INTERMITTENT_ROWS: readonly Row[] = NATS_LEADERS.flatMap((natsLeader) =>
  Object.entries(COURSES)
    .filter(([, { roundMs }]) => roundMs <= BUSY_MS || natsLeader === 0)
    .map(([fault]) => ({ fault, natsLeader })),
)

export async function runIntermittent(
  seed: number,
  { fault, natsLeader }: Row,
  loadName: LoadName = 'light',
): Promise<Outcome> {
  const course = COURSES[fault]!
  const { rounds, roundMs, calmFrom = Infinity } = course
  const [cluster, machines] = await startMachines(seed, true)
  const { timeline, random } = cluster
  const { violations } = cluster.history
  const load = loadFor(course, loadName, random)
  const clients = await startClients(cluster, load)
  const control = load.hasControl ? watchControl(machines) : () => 0
  placeLeaders(machines, natsLeader)
  await timeline.pass(load.leadMs)

  const startMs = timeline.now
  for (let round = 0; round < rounds; round++) {
    if (process.env['TSQ_TRACE']) console.log(Math.round(timeline.now), `round ${round}: ${fault}`)
    const led = clients.nodeOn(0)?.coordinator.shards.led.size ?? 0
    if (round >= calmFrom && led > 0) violations.push(`machine 0 leads a shard in round ${round}`)
    course.play(cluster, machines, round)
    await timeline.pass(round === rounds - 1 ? Math.min(roundMs, BUSY_MS) : roundMs)
  }
  const controlMs = control()
  await drain(cluster, clients)
  return { violations, controlMs, pauseMs: judgePauses(course, clients, startMs, violations) }
}

/** Each partition has a key on a healthy machine, and one has another on machine 0. */
function loadFor({ rounds, roundMs, healthy }: Course, name: LoadName, random: Random): Load {
  const anyTime = (): number => random.between(ONSET_MS, Math.min(roundMs, BUSY_MS))
  const timesIn = (round: number): number[] =>
    [
      random.between(1, ONSET_MS - 1),
      ...Array.from({ length: FURTHER_MESSAGES[name] }, anyTime),
    ].map((ms) => round * roundMs + ms)
  const producer = (machine: number, partition: number) => ({
    machine,
    partition,
    pauseMs: sendsAt(Array.from({ length: rounds }, (_, round) => timesIn(round)).flat()),
  })
  return {
    producers: [
      ...Array.from({ length: PARTITIONS }, (_, partition) =>
        producer(random.pick(healthy), partition),
      ),
      producer(0, random.below(PARTITIONS)),
    ],
    sharers: random.pick([healthy, [0, ...healthy]]),
    owners: [random.pick(healthy)],
    largeChance: 0.2,
    leadMs: random.between(3_000, 5_000),
    hasControl: name !== 'light',
  }
}

/** Returns the longest time for which a key of a healthy machine stood still. */
function judgePauses(
  course: Course,
  clients: Clients,
  startMs: number,
  violations: string[],
): number {
  const { healthy, roundMs, calmFrom = Infinity } = course
  const turnsMs = new Map<string, number>()
  let longestMs = 0
  for (const journey of clients.journeys.filter(({ machine }) => healthy.includes(machine))) {
    const { message, machine, sentMs, ackedMs, finishedMs } = journey
    const endMs = clients.arrivalMs(journey)
    const pauseMs = endMs - Math.max(sentMs, turnsMs.get(message.key) ?? 0)
    turnsMs.set(message.key, endMs)
    longestMs = Math.max(longestMs, pauseMs)

    // The shared channel is left out here, since a consumer on machine 0 takes part in every dropout.
    const ownMs = Math.max(ackedMs, ...healthy.map((one) => finishedMs.get(channelOf(one)) ?? 0))
    const atMs = sentMs - startMs
    const isPaused =
      atMs >= calmFrom * roundMs && atMs % roundMs < ONSET_MS && ownMs - sentMs >= PAUSED_MS
    if (pauseMs <= RECOVERY_MS && !isPaused) continue
    const [sent, acked, finished] = [sentMs, ackedMs, endMs].map((ms) => Math.round(ms - startMs))
    violations.push(
      `${isPaused ? 'paused again' : 'late'}: ${message.number} (${message.key}) through machine ${machine}, sent ${sent}, acknowledged ${acked}, finished ${finished}`,
    )
  }
  return longestMs
}
