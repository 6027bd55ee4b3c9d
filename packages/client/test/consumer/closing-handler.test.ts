import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { setImmediate, setTimeout as sleep } from 'node:timers/promises'
import { silentLogger } from '../../src/logger.ts'
import { consumerOf, deliver, finalCommands, gate, id } from '../support/consumers.ts'
import { FakeNsqd } from '../support/fake-nsqd.ts'

function loggerOf(warnings: string[]): typeof silentLogger {
  return { ...silentLogger, warn: (text) => void warnings.push(text) }
}

for (const how of ['with except', 'without except']) {
  void test(`a batch handler that awaits close ${how} does not wait for its own batch`, async () => {
    await using fake = await FakeNsqd.start()
    const warnings: string[] = []
    const consumer = consumerOf(fake, { closeTimeoutMs: 3_000, logger: loggerOf(warnings) })
    consumer.runBatch(
      async (batch) => {
        await setImmediate()
        await consumer.close(how === 'with except' ? { except: batch[1]! } : {})
      },
      { size: 2, waitMs: 60_000 },
    )
    await deliver(fake, 2)
    assert.deepEqual(await finalCommands(fake), ['CLS', `FIN ${id(0)}`, `FIN ${id(1)}`])
    assert.deepEqual(warnings, [])
  })
}

type Way = (close: () => Promise<void>, work: () => Promise<void>) => PromiseLike<unknown>

/** How async functions run when they are compiled for ES2016. */
function downleveled(steps: Generator<Promise<void>>): Promise<void> {
  return new Promise((resolve) => {
    const step = (): void => {
      const next = steps.next()
      if (next.done) resolve()
      else void next.value.then(step)
    }
    step()
  })
}

function wrapped(promise: Promise<void>): Promise<void> {
  return new Promise<void>((resolve) => {
    void (async () => resolve(await promise))()
  }).finally(() => {})
}

function withTwoReactions(promise: Promise<void>): Promise<void> {
  promise.catch(() => {})
  promise.catch(() => {})
  return promise
}

/** Each ends the async stack trace. */
const HIDDEN_WAITS: Record<string, Way> = {
  'a second reaction': (close) => withTwoReactions(close()),
  'a callback': (close) => new Promise<void>((resolve) => void close().then(() => resolve())),
  'a wrapper': (close) => wrapped(close()),
  'a thenable': async (close) => {
    const closing = close()
    // oxlint-disable-next-line unicorn/no-thenable -- it stands for a promise library
    await { then: (resume: () => void) => closing.then(() => resume()) }
  },
  'a generator': (close) =>
    downleveled(
      (function* () {
        yield close()
      })(),
    ),
}

const OTHER_WAITS: Record<string, Way> = {
  'new work': (close, work) => (void withTwoReactions(close()), work()),
  'new work after a wrapper': (close, work) => (void wrapped(close()), work()),
  'earlier work': (close, work) => [work(), close()][0]!,
  'a callback': (close, work) => {
    let end: () => void
    void work().then(() => end())
    return new Promise<void>((resolve) => {
      end = resolve
      void close()
    })
  },
  'a generator': (close, work) =>
    downleveled(
      (function* () {
        void close()
        yield work()
      })(),
    ),
}

/** Returns whether the handler's work had ended when its `close()` resolved, and the warnings. */
async function closeFromHandler(way: Way): Promise<[boolean, string[]]> {
  await using fake = await FakeNsqd.start()
  const warnings: string[] = []
  const consumer = consumerOf(fake, { closeTimeoutMs: 3_000, logger: loggerOf(warnings) })
  let hasWorked = false
  const work = async (): Promise<void> => {
    await sleep(100)
    hasWorked = true
  }
  const closed = new Promise<boolean>((resolve) => {
    const close = async (): Promise<void> => {
      await consumer.close()
      resolve(hasWorked)
    }
    consumer.run(() => way(close, work))
  })
  await deliver(fake, 1)
  assert.deepEqual(await finalCommands(fake), ['CLS', `FIN ${id(0)}`])
  return [await closed, warnings]
}

for (const [name, way] of Object.entries(HIDDEN_WAITS)) {
  void test(`close does not wait for a handler that waits for it through ${name}`, async () => {
    assert.deepEqual(await closeFromHandler(way), [false, []])
  })
}

for (const [name, way] of Object.entries(OTHER_WAITS)) {
  void test(`close waits for a handler that has called it and waits for ${name}`, async () => {
    assert.deepEqual(await closeFromHandler(way), [true, []])
  })
}

/** Two reactions end the async stack trace, and other work comes first. */
async function untraceable(closing: Promise<void>): Promise<void> {
  closing.catch(() => {})
  await setImmediate()
  await closing
}

void describe('a wait for close that cannot be traced', { concurrency: true }, () => {
  for (const kind of ['handler', 'loop']) {
    void test(`ends at the timeout, and the ${kind} can still finish its message`, async () => {
      await using fake = await FakeNsqd.start()
      const consumer = consumerOf(fake, { closeTimeoutMs: 300 })
      void deliver(fake, 1)
      if (kind === 'handler') consumer.run(() => untraceable(consumer.close()))
      else {
        for await (const message of consumer) {
          await untraceable(consumer.close())
          message.finish()
        }
      }
      await fake.until(() => fake.commands.includes('CLS'), 'CLS')
      assert.deepEqual(await finalCommands(fake), ['CLS', `FIN ${id(0)}`])
    })
  }

  void test('is explained long before the timeout', async () => {
    await using fake = await FakeNsqd.start()
    const warnings: string[] = []
    const advised = gate()
    const warn = (text: string): void => {
      warnings.push(text)
      advised.open()
    }
    const consumer = consumerOf(fake, { closeTimeoutMs: 20_000, logger: { ...silentLogger, warn } })
    consumer.run(async () => {
      await Promise.race([untraceable(consumer.close()), advised.opened])
    })
    await deliver(fake, 1)
    await advised.opened
    await consumer.close()
    assert.match(
      warnings.join('\n'),
      /^close\(\) is waiting up to 20000 ms .* except: message \}\)$/,
    )
  })

  void test('is explained at the timeout if the call comes from a timer', async () => {
    await using fake = await FakeNsqd.start()
    const warnings: string[] = []
    const consumer = consumerOf(fake, { closeTimeoutMs: 1_001, logger: loggerOf(warnings) })
    const closed = new Promise<void>((resolve) => consumer.on('close', resolve))
    consumer.run(() => new Promise((end) => setTimeout(() => end(consumer.close()))))
    await deliver(fake, 1)
    await closed
    assert.match(warnings.join('\n'), /^close\(\) has stopped waiting .* except: message \}\)$/)
  })
})
