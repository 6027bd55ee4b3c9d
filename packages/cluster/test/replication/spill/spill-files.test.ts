import assert from 'node:assert/strict'
import path from 'node:path'
import { test } from 'node:test'

import { type LogFiles, ManualClock, MemoryFiles } from '@tsq/broker'
import { Random, SEED } from '@tsq/testing'

import { SpillFiles } from '../../../src/replication/spill/spill-files.ts'
import { Volume, VolumeFiles } from '../../support/volume.ts'

function create(limitBytes = Infinity, prefix = '') {
  const clock = new ManualClock()
  const disk = new MemoryFiles(clock)
  const volume = new Volume()
  const files = new SpillFiles(new VolumeFiles(disk, volume), { clock, limitBytes, prefix })
  return { clock, disk, volume, files }
}

function append(files: LogFiles, descriptor: number, bytes: Buffer): void {
  for (let at = 0; at < bytes.length;) at += files.writev(descriptor, [bytes.subarray(at)])
}

/** Two levels: folders and their files. */
function contents(files: LogFiles): unknown {
  const namesIn = (folder: string) => files.list(folder).toSorted((a, b) => a.localeCompare(b))
  return namesIn('/').map((folder) => [
    folder,
    namesIn(`/${folder}`).map((name) => [name, files.readWhole(`/${folder}/${name}`)!.toString()]),
  ])
}

test('SpillFiles behaves like a disk with room, and writes the same files once there is room', () => {
  for (let seed = SEED; seed < SEED + 40; seed++) {
    const random = new Random(seed)
    const { clock, disk, volume, files } = create()
    const model = new MemoryFiles(clock)
    const both = (run: (files: LogFiles) => unknown) =>
      assert.deepEqual(run(files), run(model), `seed ${seed}`)
    const open = new Map<string, Map<LogFiles, number>>()
    const closeAll = () => {
      for (const descriptors of open.values()) both((one) => one.close(descriptors.get(one)!))
      open.clear()
    }
    for (let step = 0; step < 60; step++) {
      const folder = `/${random.pick(['a', 'b'])}`
      const file = path.join(folder, random.pick(['x', 'y']))
      const bytes = Buffer.from(`${step},`.repeat(random.below(8)))
      const [position, length] = [random.below(40), random.below(40)]
      const descriptorIn = (one: LogFiles): number => {
        if (!open.has(file)) open.set(file, new Map())
        if (!open.get(file)!.has(one)) open.get(file)!.set(one, one.open(file, 'append'))
        return open.get(file)!.get(one)!
      }
      const write = () => both((one) => append(one, descriptorIn(one), bytes))
      const whileClosed = (run: (one: LogFiles) => void) => () => {
        closeAll()
        both(run)
      }
      both((one) => one.makeFolder(folder))
      random.pick([
        write,
        write,
        () => (volume.freeBytes = random.pick([0, 0, 7, 100])),
        () =>
          both((one) => {
            const target = Buffer.alloc(length)
            return [one.read(descriptorIn(one), target, length, position), target]
          }),
        () =>
          both((one) =>
            one.truncate(descriptorIn(one), Math.min(position, one.size(descriptorIn(one)))),
          ),
        () => {
          try {
            files.flush(position)
          } catch (error) {
            assert.match((error as Error).message, /ENOSPC/)
          }
        },
        whileClosed((one) => one.replace(file, bytes, false)),
        whileClosed((one) => one.remove(file)),
        whileClosed((one) => one.removeFolder(folder)),
        whileClosed((one) => one.rename(folder, `/moved${step}`)),
        whileClosed((one) => {
          one.makeFolder('/c')
          if (one.readWhole(file) !== undefined) one.rename(file, '/c/z')
        }),
      ])()
      both(contents)
    }
    closeAll()
    volume.freeBytes = Infinity
    assert.ok(files.flush(Infinity))
    assert.deepEqual([files.bytes, disk.openCount, contents(disk)], [0, 0, contents(model)])
  }
})

test('paths outside the prefix are not kept in memory', () => {
  const { volume, files } = create(Infinity, '/scratch')
  volume.fill(0)
  files.replace('/scratch', Buffer.from('x'), true)
  assert.throws(() => files.replace('/log', Buffer.from('x'), true), { code: 'ENOSPC' })
  assert.throws(() => files.rename('/scratch', '/log'), { code: 'ENOSPC' })
  assert.deepEqual(files.list('/'), ['scratch'])
})

test('beyond the limit, writes fail as on a full disk', () => {
  const { volume, files } = create(10)
  volume.fill(4)
  const descriptor = files.open('/x', 'append')
  append(files, descriptor, Buffer.alloc(14))
  assert.throws(() => files.writev(descriptor, [Buffer.alloc(1)]), { code: 'ENOSPC' })
  assert.deepEqual([files.size(descriptor), files.bytes], [14, 10])
})
