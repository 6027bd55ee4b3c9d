import { IN_FLIGHT } from '@tsq/broker'
import type { Random } from '@tsq/testing'

import type { Job } from './ledger.ts'
import { GRACE_MS, PERIOD_MS, type Worker } from './worker.ts'
import type { World } from './world.ts'

/** A worker's connection is disturbed only this soon after a renewal, so that it is back within its grace. */
const RECENT_MS = 2_000
/** The longest time between a change and its checkpoint. */
const CHECKPOINT_MS = 3_000
/** The longest time that a worker's response waits for the network and the next renewal. */
const RESPONSE_MS = GRACE_MS

export interface LeaseOperation {
  readonly weight: number
  /** Whether it may make a job run twice, or cost it an attempt. */
  readonly isUnplanned?: boolean
  /** Returns a description of the step; undefined if there was nothing to do. */
  run(world: World, random: Random): Promise<string | undefined> | string | undefined
}

/** Applies `act` to a random worker that is running. */
function onWorker(
  act: (worker: Worker, world: World, random: Random) => string | undefined,
): LeaseOperation['run'] {
  return (world, random) => {
    const worker = random.pick(world.workers)
    const what = world.nowMs < worker.blockedUntilMs ? undefined : act(worker, world, random)
    return what && `worker ${Number.parseInt(worker.id, 16)} ${what}`
  }
}

function isConfirmed({ link, confirmedMs }: Worker, { nowMs }: World): boolean {
  return link !== undefined && nowMs - confirmedMs <= RECENT_MS
}

/** Starts the next nsqd, which may take a while to listen. */
function startAgain(world: World, random: Random): string {
  const [downMs, startMs] = [
    random.pick([0, 0, 3_000, 30_000]),
    random.pick([0, 0, PERIOD_MS - 500, 20_000]),
  ]
  world.isListening = false
  world.advance(downMs)
  const { broker } = world.start()
  broker.setReachable(false)
  world.advance(startMs)
  broker.setReachable(true)
  world.isListening = true
  return `the next starts after ${downMs} ms and listens ${startMs} ms later`
}

/** Whether nsqd still has the job in flight. */
function isInFlight(world: World, { lease }: Job): boolean {
  const sequence = Number.parseInt(lease!.slice(6, 16), 16)
  return world.channel.own.view().window.stateOf(sequence) === IN_FLIGHT
}

export const LEASE_OPERATIONS: Readonly<Record<string, LeaseOperation>> = {
  publish: {
    weight: 12,
    run: (world, random) => {
      const jobs = Array.from({ length: random.pick([1, 2, 5]) }, () =>
        world.ledger.add(random.below(3)),
      )
      for (const { body } of jobs) world.publish(body)
      world.process.broker.turn.run()
      return `${jobs.map(({ body }) => body).join(' ')} are published`
    },
  },

  'time passes': {
    weight: 15,
    run: (world, random) => {
      const ms = random.pick([1, 300, 1_100, 1_100, 3_500, 15_000])
      world.advance(ms)
      return `${ms} ms pass`
    },
  },

  'a handler ends': {
    weight: 20,
    run: onWorker((worker, _, random) => {
      if (worker.running.size === 0) return undefined
      const run = random.pick([...worker.running.values()])
      const how = random.pick(['finished', 'finished', 'failed', 'postponed'] as const)
      worker.respond(run, how, random.pick([0, 0, 700]))
      return `has ${how} ${run.job.body}`
    }),
  },

  'a stale response': {
    weight: 4,
    run: onWorker((worker, _, random) => {
      const lease = worker.ended.length > 0 ? random.pick(worker.ended) : ''
      return worker.finishStale(lease) ? `finishes ${lease}, which has ended` : undefined
    }),
  },

  'the network delays': {
    weight: 8,
    run: onWorker((worker, world, random) => {
      if (!isConfirmed(worker, world)) return undefined
      const direction = random.pick(['in', 'out'] as const)
      worker.link!.blockedUntilMs[direction] = world.nowMs + 1_500
      return `has its ${direction}put delayed`
    }),
  },

  'a connection is lost': {
    weight: 8,
    run: onWorker((worker, world, random) => {
      if (!isConfirmed(worker, world)) return undefined
      const [isSeen, isPrompt] = [random.chance(0.7), random.chance(0.5)]
      worker.disconnect(isSeen)
      if (isPrompt) world.tick()
      return `loses its connection${isSeen ? '' : ' unnoticed by nsqd'}${isPrompt ? ' and redials' : ''}`
    }),
  },

  'nsqd restarts': {
    weight: 3,
    run: async (world, random) => {
      await world.stop()
      return `nsqd shuts down; ${startAgain(world, random)}`
    },
  },

  'nsqd hands over': {
    weight: 3,
    run: (world, random) => {
      world.settle()
      const { own } = world.topic
      world.process.broker.setReachable(false)
      own.saver.saveChannel(world.channel.own)
      const handed = world.files.clone()
      // Like a leader that has lost its mandate, it neither serves leases nor delivers.
      world.channel.setPaused(true)
      for (const worker of world.workers.filter((one) => world.nowMs >= one.blockedUntilMs)) {
        for (const run of worker.running.values())
          if (random.chance(0.4)) worker.respond(run, 'finished')
      }
      world.advance(random.pick([0, 2_500]))
      world.process.die()
      world.files = handed
      return `nsqd takes its last checkpoint while handlers end; ${startAgain(world, random)}`
    },
  },

  'nsqd is killed': {
    weight: 3,
    isUnplanned: true,
    run: (world, random) => {
      const { ledger, nowMs } = world
      // A job that has been running for a while is in the checkpoint, and keeps its lease.
      const isSafe = ({ running, changedMs, lease }: Job): boolean =>
        lease === undefined || (running > 0 && changedMs < nowMs - CHECKPOINT_MS - RESPONSE_MS)
      for (const job of ledger.disturb((one) => !isSafe(one))) job.lease = undefined
      ledger.revoked.clear()
      world.process.die()
      return `nsqd is killed; ${startAgain(world, random)}`
    },
  },

  'a worker is killed': {
    weight: 3,
    isUnplanned: true,
    run: onWorker((worker, world, random) => {
      const { ledger, workers } = world
      const wasConfirmed =
        isConfirmed(worker, world) && worker.link!.blockedUntilMs.out <= world.nowMs
      const leases = new Set(worker.running.keys())
      // Its last responses may be lost too.
      ledger.disturb(({ holder }) => holder === worker.id)
      worker.disconnect(true)
      for (const { job } of worker.running.values()) ledger.ended(job, 'aborted')
      workers.splice(workers.indexOf(worker), 1)
      world.addWorker(random.pick([1, 3]))
      ledger.killed.add(worker.id)
      if (!wasConfirmed) return 'is killed'
      // No grace starts for a connection that nsqd takes for open, so its leases last their period.
      const [limit, limitMs] = worker.hasHalfOpenConnection
        ? ['period', PERIOD_MS]
        : ['grace', GRACE_MS]
      world.advance(limitMs + 100)
      for (const job of ledger.jobs.values()) {
        const isStuck = leases.has(job.lease ?? '') && isInFlight(world, job)
        ledger.check(!isStuck, `a killed worker's leases end with its ${limit}`, job.body)
      }
      return `is killed, and its ${limit} passes`
    }),
  },

  'a worker blocks': {
    weight: 2,
    isUnplanned: true,
    run: onWorker((worker, world) => {
      const { ledger } = world
      worker.blockedUntilMs = world.nowMs + PERIOD_MS + 2_000
      while (world.nowMs < worker.blockedUntilMs) {
        ledger.disturb(({ holder }) => holder === worker.id)
        world.advance(Math.min(1_000, worker.blockedUntilMs - world.nowMs))
      }
      return 'blocks its event loop for more than a period'
    }),
  },

  'the channel is emptied': {
    weight: 1,
    isUnplanned: true,
    run: (world) => {
      world.settle()
      world.topic.emptyChannel(world.channel)
      world.deferredCount = 0
      for (const job of world.ledger.disturb(() => true)) {
        job.isDropped = true
        if (job.lease !== undefined) world.ledger.revoked.add(job.lease)
      }
      return 'the channel is emptied'
    },
  },
}
