import assert from 'node:assert/strict'
import { describe, it } from 'node:test'

import { ProcessClock, Timeline } from '@tsq/testing/simulation'

import { RecordBuffer } from '../../../src/replication/record/record.ts'
import { type Claim, claimStream } from '../../../src/replication/term/claim.ts'
import { MemoryStreams } from '../stream/memory-streams.ts'

const NAME = '1_a'
const LAST = 5
const OWNER = {
  key: 'key',
  node: '',
  nodeId: 1,
  tcp: '',
  http: '',
  version: '',
  format: 1,
  epochs: {},
  settled: [],
  adoptedUpTo: {},
  reselectedAt: {},
}

function heartbeat({ appender, term }: Claim): Promise<void> {
  return appender.write(new RecordBuffer(64).finish(term.number, term.writer))
}

/** The first owner has written up to record {@link LAST}, over a link that can be cut. */
async function start() {
  const timeline = new Timeline()
  const [nats, link] = [new MemoryStreams(), new MemoryStreams()]
  await nats.create(NAME, 1, 'key')
  const stream = nats.byName.get(NAME)!
  link.byName.set(NAME, stream)
  const claimAndFill = async (replicaStreams: MemoryStreams): Promise<Claim> => {
    const context = { replicaStreams, clock: new ProcessClock(timeline) }
    const request = { streamName: NAME, last: stream.last, term: stream.last === 0 ? 1 : 2 }
    const claim = (await claimStream(context, request, OWNER, new AbortController().signal))!
    while (stream.last < LAST) await heartbeat(claim)
    return claim
  }
  return {
    timeline,
    link,
    stream,
    first: await claimAndFill(link),
    takeOver: () => claimAndFill(nats),
  }
}

describe('an owner whose record numbers a successor has used again', () => {
  for (const kept of [0, 2]) {
    for (const how of ['cut off', 'frozen', 'connected']) {
      it(`appends nothing if it was ${how} during a rollback to record ${kept}`, async () => {
        const { timeline, link, stream, first, takeOver } = await start()
        const write = () =>
          heartbeat(first).then(
            () => 'acknowledged',
            (error: Error) => error.name,
          )
        link.isAway = how === 'cut off'
        while (stream.last > kept) stream.records.delete(stream.last--)
        let outcome = how === 'frozen' ? undefined : write()
        await timeline.pass(6_000)
        const successor = await takeOver()
        link.isAway = false
        outcome ??= write()
        await timeline.pass(3_000)
        assert.equal(stream.last, LAST)
        await heartbeat(successor)
        assert.equal(await timeline.wait(outcome), 'StreamLost')
      })
    }
  }
})

describe('an owner without a successor', () => {
  it('appends again after it was cut off', async () => {
    const { timeline, link, stream, first } = await start()
    link.isAway = true
    const written = heartbeat(first)
    await timeline.pass(10_000)
    link.isAway = false
    await timeline.wait(written, 1_100)
    assert.equal(stream.last, LAST + 1)
  })

  it('reads nothing while its records are acknowledged', async (t) => {
    const { timeline, link, first } = await start()
    const peek = t.mock.method(link, 'peek')
    for (let i = 0; i < 5; i++) {
      await timeline.pass(3_000)
      await heartbeat(first)
    }
    assert.equal(peek.mock.callCount(), 0)
  })
})
