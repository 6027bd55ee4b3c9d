// The same calls to our nsqlookupd and to NSQ's must be answered the same, but for the differences in
// differences.ts. TSQ_LOOKUPD_SEEDS=1000-1099 runs other scripts than the usual ones.
import assert from 'node:assert/strict'
import { suite, test, type TestContext } from 'node:test'
import { differences } from './differences.ts'
import { LookupdPeer } from './peer.ts'
import { until } from '@tsq/testing'
import { RunningLookupd } from '../daemons/nsqlookupd.ts'
import { type Outcome, ScriptRunner } from './runner.ts'
import { makeScript, type Step } from './script.ts'
import { prepareOrSkip } from '../skip.ts'

const TOMBSTONE_MS = 3_000
const INACTIVE_MS = 6_000
const CLOCK_TOLERANCE_MS = 10

const STEPS = 120
/** All queries are compared at this interval, in steps. */
const SNAPSHOT_EVERY = 5
const [FIRST_SEED = 1, LAST_SEED = 30] = (process.env['TSQ_LOOKUPD_SEEDS'] ?? '1-30')
  .split('-')
  .map(Number)

type Pair = readonly [ours: RunningLookupd, reference: RunningLookupd]

/** Both, started; undefined where the test is skipped. */
async function startPair(t: TestContext, flags: readonly string[] = []): Promise<Pair | undefined> {
  const start = (binary: 'ours' | 'reference') => async () => {
    const lookupd = await RunningLookupd.start(binary, flags)
    t.after(() => lookupd.stop())
    return lookupd
  }
  const ours = await prepareOrSkip(t, start('ours'))
  const reference = ours && (await prepareOrSkip(t, start('reference')))
  return ours && reference && [ours, reference]
}

void suite('our nsqlookupd compared with nsqlookupd 1.3.0', () => {
  const seeds = LAST_SEED - FIRST_SEED + 1
  void test(`${seeds} scripts of ${STEPS} calls`, { timeout: 600_000 }, async (t) => {
    const pair = await startPair(t)
    if (pair === undefined) return
    const [ours, reference] = pair.map((lookupd) => new ScriptRunner(lookupd))
    assert.ok(ours && reference)
    let leftOver = 0
    for (let seed = FIRST_SEED; seed <= LAST_SEED; seed += 1) {
      for (const [n, step] of makeScript(seed, STEPS).entries()) {
        const where = `seed ${seed}, step ${n}: ${describe(step)}`
        compare(await Promise.all([ours.run(step), reference.run(step)]), where)
        if ((n + 1) % SNAPSHOT_EVERY !== 0) continue
        const shown = await Promise.all([ours.snapshot(), reference.snapshot()])
        compare(shown, `what is there after ${where}`)
        leftOver += shown[1].leftOver.length - shown[0].leftOver.length
      }
      await Promise.all([ours.reset(), reference.reset()])
    }
    assert.ok(leftOver > 0, 'the reference keeps ephemeral names, else that needs no mask')
  })

  void test('nodes that do not ping, and tombstones, come back', { timeout: 60_000 }, async (t) => {
    const pair = await startPair(t, [
      `--inactive-producer-timeout=${INACTIVE_MS}ms`,
      `--tombstone-lifetime=${TOMBSTONE_MS}ms`,
    ])
    if (pair === undefined) return
    const [ours, reference] = await Promise.all(pair.map(lifetimes))
    assert.deepEqual(ours, reference)
    assert.deepEqual(reference, [
      ['registered', 1, 1],
      ['tombstoned', 0, 1],
      ['tombstone over', 1, 1],
      ['silent', 0, 0],
      ['pinged', 1, 1],
    ])
  })

  for (const { name, why, run, reference, ours } of differences) {
    void test(`differs: ${name} (${why})`, { timeout: 60_000 }, async (t) => {
      const pair = await startPair(t)
      if (pair === undefined) return
      const responses = await Promise.all(pair.map(run))
      assert.deepEqual(responses, [ours, reference])
    })
  }
})

/** How many nodes `/lookup` and `/nodes` show as time goes by. */
async function lifetimes(lookupd: RunningLookupd): Promise<[string, number, number][]> {
  const seen: [string, number, number][] = []
  const count = async (target: string): Promise<number> => {
    const { producers }: { producers: unknown[] } = JSON.parse(
      (await lookupd.http('GET', target)).body,
    )
    return producers.length
  }
  const look = async (when: string): Promise<void> => {
    seen.push([when, await count('/lookup?topic=t'), await count('/nodes')])
  }
  /** The change must come when the lifetime is over, and not before. */
  const untilListed = async (nodes: number, sinceMs: number, lifetimeMs: number): Promise<void> => {
    const isListed = async (): Promise<boolean> => (await count('/lookup?topic=t')) === nodes
    await until(`/lookup lists ${nodes} nodes`, isListed, {
      timeoutMs: lifetimeMs + 2_000,
      everyMs: 50,
    })
    const elapsedMs = performance.now() - sinceMs
    assert.ok(
      elapsedMs > lifetimeMs - CLOCK_TOLERANCE_MS,
      `/lookup listed ${nodes} nodes after ${elapsedMs} ms`,
    )
  }
  const peer = await LookupdPeer.connect(lookupd.tcpPort)
  const body = '{"broadcast_address":"n1","tcp_port":1,"http_port":2,"version":"1"}'
  peer.send(Buffer.from(`  V1IDENTIFY\n\0\0\0${String.fromCharCode(body.length)}${body}`))
  peer.send(Buffer.from('REGISTER t\n'))
  await peer.responses(2)
  await look('registered')
  const tombstonedAt = performance.now()
  await lookupd.http('POST', '/topic/tombstone?topic=t&node=n1:2')
  await look('tombstoned')
  await untilListed(1, tombstonedAt, TOMBSTONE_MS)
  const pingedAt = performance.now()
  peer.send(Buffer.from('PING\n'))
  await peer.responses(1)
  await look('tombstone over')
  await untilListed(0, pingedAt, INACTIVE_MS)
  await look('silent')
  peer.send(Buffer.from('PING\n'))
  await peer.responses(1)
  await look('pinged')
  peer.close()
  return seen
}

function compare([ours, reference]: readonly [Outcome, Outcome], where: string): void {
  assert.deepEqual(ours.response, reference.response, where)
}

function describe(step: Step): string {
  if (step.kind === 'http') return `${step.method} ${step.target}`
  if (step.kind === 'connect') return `peer ${step.peer} connects: ${JSON.stringify(step.magic)}`
  if (step.kind !== 'send') return `peer ${step.peer} ${step.kind}s`
  return `peer ${step.peer} sends ${JSON.stringify(step.bytes.toString('latin1'))}`
}
