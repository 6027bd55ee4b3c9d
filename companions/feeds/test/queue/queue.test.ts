import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'

import { silentLogger } from '@tsq/daemon'
import { findFreePort } from '@tsq/testing'

import { Stamps } from '../../src/activity/ids.ts'
import type { Command, CommandBody } from '../../src/commands/command.ts'
import type { FeedId } from '../../src/feed-id.ts'
import { parseCommand } from '../../src/queue/messages.ts'
import { Queue } from '../../src/queue/queue.ts'

const follows = (length: number) =>
  Array.from({ length }, (_, i): CommandBody => {
    const [source, target] = [`timeline:${i}`, 'user:star'] as [FeedId, FeedId]
    return { op: 'follow', source, target, copy: 0 }
  })

for (const acceptsQueued of [false, true]) {
  test(`a batch behind one that timed out is ${acceptsQueued ? 'queued if that counts as done' : 'queued only when the writer has caught up'}`, async (t) => {
    await using queue = new Queue({
      nsqd: [`127.0.0.1:${await findFreePort()}`],
      login: {},
      topicPrefix: 'feeds',
      stamps: new Stamps(),
      owner: async () => ({}),
      acceptsQueued: () => acceptsQueued,
      logger: silentLogger(),
    })
    const queued: Command[] = []
    t.mock.method(queue, 'publish', async (_: string, commands: Command[]) => {
      queued.push(...commands.map((one) => parseCommand(JSON.stringify(one))))
    })
    t.mock.method(performance, 'now', () => 0)
    t.mock.timers.enable({ apis: ['setTimeout'] })
    const submit = async (length: number, step: () => void) => {
      const result = queue.submit(follows(length)).then(() => 'done', String)
      for (let i = 0; i < 2; i++) await setImmediate().then(step)
      return `${await result}; ${queued.filter(({ op }) => op === 'follow').length} wait`
    }
    const stall = () => t.mock.timers.tick(5_000)
    const work = () => queue.applied(queued.splice(0).map(({ at }) => at))

    assert.equal(await submit(100, work), 'done; 0 wait')
    assert.match(await submit(100, stall), /; 100 wait$/)
    assert.match(
      await submit(100, stall),
      acceptsQueued ? /^done; 200 wait$/ : /was not queued.*; 100 wait$/,
    )
    assert.match(await submit(1, stall), /01 wait$/)
    assert.equal(await submit(100, work), 'done; 0 wait')
    assert.match(await submit(100, stall), /; 100 wait$/)
    t.mock.timers.reset()
  })
}
