import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { TempFolder } from '@tsq/testing'
import { openBroker, Producer } from 'tsq'
import { buildReference } from '../build.ts'
import { startNsqd } from '../daemons/nsqd.ts'
import { prepareOrSkip } from '../skip.ts'

const MESSAGES = 1_000

test('go-nsq consumes the messages of an embedded broker from an nsqd on the same folder', async (t) => {
  // Built on go-nsq, as all of NSQ's utilities.
  const nsqTail = await prepareOrSkip(t, () => buildReference('nsq_tail'))
  if (nsqTail === undefined) return
  using folder = new TempFolder('embedded')
  const dataPath = folder.at('queue')
  const bodies = Array.from({ length: MESSAGES }, (_, i) => `message ${i}`)
  const broker = await openBroker({ dataPath })
  const producer = new Producer({ nsqd: broker })
  await producer.publishMany('work', bodies)
  await producer.close()
  await broker.close()

  await using nsqd = await startNsqd({ binary: 'ours', flags: [`--data-path=${dataPath}`] })
  const { stdout } = await promisify(execFile)(
    nsqTail,
    ['-topic=work', `-n=${MESSAGES}`, `-nsqd-tcp-address=${nsqd.tcpAddress}`],
    { timeout: 20_000 },
  )
  assert.deepEqual(stdout.trim().split('\n').toSorted(), bodies.toSorted())
})
