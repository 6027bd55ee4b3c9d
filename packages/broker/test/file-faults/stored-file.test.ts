// What the double for a disk keeps after a failed sync.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { StoredFile } from '../support/stored-nodes.ts'

/** `old` is on the device. The sync of `new` has failed, and a later one has succeeded. */
function afterFailedSync(): StoredFile {
  const file = StoredFile.of(Buffer.from('old'))
  file.append(Buffer.from('new'))
  file.dropUnsynced()
  file.sync()()
  return file
}

const left = (file: StoredFile): string => file.afterPowerCut('lost').toString()

test('the bytes of a failed sync are durable only once they are written and synced again', () => {
  const file = afterFailedSync()
  assert.equal(left(file), 'old\0\0\0')
  file.writeAt(file.content, 0)
  assert.equal(left(file), 'old\0\0\0')
  file.sync()()
  assert.equal(left(file), 'oldnew')
})

test('a failed sync of a file that was overwritten with itself leaves the device as it was', () => {
  const file = afterFailedSync()
  file.writeAt(file.content, 0)
  file.dropUnsynced()
  file.sync()()
  assert.equal(left(file), 'old\0\0\0')
})
