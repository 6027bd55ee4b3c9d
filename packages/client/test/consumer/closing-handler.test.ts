import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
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

/** A promise with two reactions ends the async stack trace. */
function untraceable(closing: Promise<void>): Promise<void> {
  closing.catch(() => {})
  return closing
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
