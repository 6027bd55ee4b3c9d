import assert from 'node:assert/strict'
import { test } from 'node:test'

import { inputOutput } from '../../support/faulty-files.ts'
import { LonePublisher, STREAK } from '../../support/lone-publisher.ts'
import { CHANNEL, drain, ManualBroker, TOPIC } from '../../support/manual-broker.ts'

type EndSync = (error: Error | null) => void

/** Deletes the topic while one sync is in progress and a second write waits for the next. */
function deleteDuringSync({ broker, files }: LonePublisher): EndSync {
  const syncLater = files.syncLater.bind(files)
  const held: EndSync[] = []
  files.syncLater = (_, done) => void held.push(done)
  for (const body of ['syncing', 'waiting']) broker.publishAndRun(TOPIC, body)
  files.syncLater = syncLater
  assert.equal(held.length, 1)
  broker.delete(TOPIC)
  return (error) => {
    held[0]!(error)
    broker.run()
  }
}

function createAgain(lone: LonePublisher): void {
  lone.broker.channel(TOPIC, CHANNEL)
  lone.acknowledged.length = 0
}

function assertAllStored({ files, acknowledged }: LonePublisher): void {
  const next = new ManualBroker(files.afterKill(), { ackAfter: 'fsync' })
  assert.deepEqual(
    drain(next, TOPIC, CHANNEL).map(({ body }) => body),
    acknowledged,
  )
}

for (const ackAfter of ['fsync', 'write'] as const) {
  for (const error of [null, inputOutput('fdatasync')]) {
    const outcome = error === null ? 'succeeds' : 'fails'
    test(`with ${ackAfter}, a deleted topic changes no file when its sync ${outcome}`, () => {
      const lone = new LonePublisher({ ackAfter, syncEvery: 1 })
      lone.publish(STREAK)
      const endSync = deleteDuringSync(lone)
      createAgain(lone)
      lone.broker.run()
      const changes: string[] = []
      lone.files.onChange = ({ file }) => void changes.push(file)
      endSync(error)
      assert.deepEqual([changes, lone.segmentFiles], [[], []])
    })
  }
}

test('a topic that is deleted during a sync reports no disk failure', () => {
  const lone = new LonePublisher()
  deleteDuringSync(lone)(null)
  assert.deepEqual([lone.broker.logContext.disk.failure, lone.broker.notes], [undefined, []])
})

test('a failed sync of a deleted topic is reported, and leaves the messages of its successor', () => {
  const lone = new LonePublisher()
  lone.publish(STREAK)
  const endSync = deleteDuringSync(lone)
  createAgain(lone)
  lone.publish(2 * STREAK)
  endSync(inputOutput('fdatasync'))
  assert.match(lone.broker.notes.join(), /sync failed/)
  assertAllStored(lone)
})

test('a topic that is deleted twice within a sync stores its messages afterwards', () => {
  const lone = new LonePublisher()
  const endSync = deleteDuringSync(lone)
  createAgain(lone)
  endSync(null)
  lone.broker.delete(TOPIC)
  createAgain(lone)
  lone.publish(5)
  assertAllStored(lone)
})

test('a new segment does not use an open file of an earlier one with its name', () => {
  const lone = new LonePublisher()
  lone.publish(1)
  const [file] = lone.segmentFiles
  lone.broker.delete(TOPIC)
  createAgain(lone)
  lone.broker.logContext.openFiles.use(file!, 'append')
  lone.files.remove(file!)
  lone.publish(5)
  assertAllStored(lone)
  assert.deepEqual(lone.broker.notes, [], 'no segment had to be written again')
})
