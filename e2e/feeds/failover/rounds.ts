// Several `tsq feeds` processes on one PostgreSQL, whose writer fails again and again under load.

import assert from 'node:assert/strict'

import { DaemonProcess, Random, SEED, TempFolder, until } from '@tsq/testing'
import { TestPostgres } from '@tsq/testing/postgres'

import { Load } from './load.ts'
import { Member, TSQ } from './member.ts'

/** Each breaks the writer and returns the repair. */
export const FAULTS = {
  async killed(member: Member) {
    await member.process.end('SIGKILL')
    return () => member.restart()
  },
  async 'cut off'({ database, nsqd }: Member) {
    database.cut()
    nsqd.cut()
    return () => [database.heal(), nsqd.heal()]
  },
  async 'cut off from PostgreSQL'({ database }: Member) {
    database.cut()
    return () => database.heal()
  },
  async 'cut off from nsqd'({ nsqd }: Member) {
    nsqd.cut()
    return () => nsqd.heal()
  },
  async frozen({ process }: Member) {
    process.signal('SIGSTOP')
    return () => process.signal('SIGCONT')
  },
  async 'silent connections'({ database }: Member) {
    database.silence()
    return () => database.heal()
  },
}
export type Fault = keyof typeof FAULTS

const POSTS_BETWEEN_FAULTS = 50
const WAIT = { timeoutMs: 90_000, everyMs: 100 }

/** Returns the number of acknowledged posts, each with one like. */
export async function runFaults(
  processes: number,
  faults: readonly Fault[],
  report: (fault: Fault, resumedMs: number) => void,
): Promise<number> {
  using folder = new TempFolder('feeds-failover')
  await using postgres = await TestPostgres.start()
  const flags = [
    '--tcp-address=127.0.0.1:0',
    '--http-address=127.0.0.1:0',
    `--data-path=${folder.path}`,
  ]
  await using nsqd = new DaemonProcess([...TSQ, 'nsqd', ...flags])
  await nsqd.listening()
  const members = await Promise.all(
    Array.from({ length: processes }, () => Member.start(postgres.url, nsqd)),
  )
  const load = new Load(members, new Random(SEED))
  try {
    await load.start()
    for (const fault of faults) report(fault, await runFault(members, load, fault))
    await load.stop()
    await load.verify()
    return load.count
  } finally {
    await Promise.all(members.map((member) => member[Symbol.asyncDispose]()))
  }
}

/** Returns the time from the fault until a new post is acknowledged. */
async function runFault(members: readonly Member[], load: Load, fault: Fault): Promise<number> {
  const goal = load.count + POSTS_BETWEEN_FAULTS
  await until('posts are acknowledged', () => load.count >= goal, WAIT)
  const writer = await findWriter(members)
  const startMs = performance.now()
  const repair: () => unknown = await FAULTS[fault](writer)
  writer.isInService = false
  const probe = { actor: 'probe', verb: 'post', object: 'o' }
  const isCutOff = fault.startsWith('cut off')
  const refused = isCutOff ? writer.request('feed/user/probe/', probe) : undefined
  await load.write('feed/user/probe/', probe)
  const resumedMs = performance.now() - startMs
  if (isCutOff) {
    assert.notEqual((await refused)!.status, 201, 'a process that is cut off acknowledged a post')
    await until(
      'the old writer is not ready',
      async () => (await writer.request('/ready')).status === 503,
      WAIT,
    )
  }
  await repair()
  await findWriter(members)
  writer.isInService = true
  return resumedMs
}

/** Waits until all are ready and exactly one writes. */
async function findWriter(members: readonly Member[]): Promise<Member> {
  let writers: Member[] = []
  const isSettled = async (): Promise<boolean> => {
    const replies = await Promise.all(members.map((member) => member.request('/ready')))
    writers = members.filter((_, at) => replies[at]!.body['writer'] === true)
    return writers.length === 1 && replies.every(({ status }) => status === 200)
  }
  await until('all are ready, with one writer', isSettled, WAIT)
  return writers[0]!
}
