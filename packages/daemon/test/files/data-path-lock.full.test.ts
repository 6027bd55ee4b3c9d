import assert from 'node:assert/strict'
import * as fs from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import type { TestContext } from 'node:test'
import { commandMissing, LINUX_ONLY, until } from '@tsq/testing'
import {
  DataPathError,
  type LockFs,
  lockDataPath,
  lockDataPathForReading,
} from '../../src/files/data-path-lock.ts'
import { Child } from '../support/child.ts'

function folder(t: TestContext): string {
  const path = fs.mkdtempSync(join(tmpdir(), 'tsq-lock-'))
  t.after(() => fs.rmSync(path, { recursive: true }))
  return path
}

let inodes = 0

/** Simulates a container with its own network namespace, where only the lock file reveals other processes. */
function elsewhere(): LockFs {
  const folderStats = { dev: BigInt(process.pid), ino: BigInt(++inodes) }
  const statSync = (path: fs.PathLike, options?: fs.StatSyncOptions) =>
    options?.bigint === true ? folderStats : fs.statSync(path, options)
  return { ...fs, statSync: statSync as typeof fs.statSync }
}

function inUse(dir: string, pid: number | string): { message: string; code: string } {
  return {
    code: 'ERR_DATA_PATH',
    message: `failed to lock data-path: ${dir} is in use by another instance (process ${pid})`,
  }
}

test('a folder is locked once; released, it can be locked again and holds no trace', async (t) => {
  const dir = folder(t)
  const lock = await lockDataPath(dir)
  assert.equal(lock.path, dir)
  assert.deepEqual(fs.readdirSync(dir), ['.tsq-lock'])
  await assert.rejects(lockDataPath(dir), inUse(dir, process.pid))
  await Promise.all([lock.release(), lock.release()])
  await lock.release()
  assert.deepEqual(fs.readdirSync(dir), [])
  await (await lockDataPath(dir)).release()
})

test('a lock held by another process blocks, and names the process', async (t) => {
  const dir = folder(t)
  const holder = new Child(t, 'hold-lock', [dir])
  await holder.waitForLine('locked')
  await assert.rejects(lockDataPath(dir), inUse(dir, holder.pid))
  await assert.rejects(lockDataPath(dir, elsewhere()), inUse(dir, holder.pid))
})

test(
  'a folder whose lock file was removed is still locked, and free once its process is gone',
  { skip: LINUX_ONLY },
  async (t) => {
    const dir = folder(t)
    const holder = new Child(t, 'hold-lock', [dir])
    await holder.waitForLine('locked')
    fs.unlinkSync(join(dir, '.tsq-lock'))
    await assert.rejects(lockDataPath(dir), inUse(dir, holder.pid))
    const otherName = `${dir}-link`
    fs.symlinkSync(dir, otherName)
    t.after(() => fs.unlinkSync(otherName))
    await assert.rejects(lockDataPath(otherName), inUse(otherName, holder.pid))
    assert.deepEqual(fs.readdirSync(dir), [])
    await holder.kill('SIGKILL').ends()
    await (await lockDataPath(dir)).release()
  },
)

test('the lock of a killed process does not block', async (t) => {
  const dir = folder(t)
  const holder = new Child(t, 'hold-lock', [dir])
  await holder.waitForLine('locked')
  assert.equal(await holder.kill('SIGKILL').ends(), 'SIGKILL')
  assert.deepEqual(fs.readdirSync(dir), ['.tsq-lock'])
  const lock = await lockDataPath(dir)
  assert.deepEqual(fs.readdirSync(dir), ['.tsq-lock'])
  await lock.release()
  assert.deepEqual(fs.readdirSync(dir), [])
})

test('of many processes that find a stale lock exactly one gets it', async (t) => {
  const dir = folder(t)
  const dead = new Child(t, 'hold-lock', [dir])
  await dead.waitForLine('locked')
  await dead.kill('SIGKILL').ends()
  const attempts = Array.from({ length: 24 }, () => lockDataPath(dir, elsewhere()))
  const others = Array.from({ length: 4 }, () => new Child(t, 'hold-lock', [dir]))
  const outcomes = await Promise.allSettled([
    ...attempts,
    ...others.map((child) => Promise.race([child.waitForLine('locked'), refused(child)])),
  ])
  const won = outcomes.filter((outcome) => outcome.status === 'fulfilled')
  assert.equal(won.length, 1)
  for (const attempt of await Promise.allSettled(attempts)) {
    if (attempt.status === 'fulfilled') await attempt.value.release()
    else assert.match(String(attempt.reason), /is in use by another instance/)
  }
})

async function refused(child: Child): Promise<never> {
  await child.ends()
  throw new Error(child.stdout)
}

test('a process too busy to answer still holds its lock', async (t) => {
  const dir = folder(t)
  const holder = new Child(t, 'hold-lock', [dir, '--busy'])
  await holder.waitForLine('locked')
  await Promise.all([
    assert.rejects(lockDataPath(dir), inUse(dir, 'unknown')),
    assert.rejects(lockDataPath(dir, elsewhere()), inUse(dir, 'unknown')),
  ])
})

test('a path too long for a socket is locked all the same', { skip: LINUX_ONLY }, async (t) => {
  const dir = join(folder(t), 'd'.repeat(100), 'e'.repeat(100))
  fs.mkdirSync(dir, { recursive: true })
  const holder = new Child(t, 'hold-lock', [dir])
  await holder.waitForLine('locked')
  await assert.rejects(lockDataPath(dir, elsewhere()), inUse(dir, holder.pid))
  await holder.kill('SIGKILL').ends()
  const lock = await lockDataPath(dir)
  await assert.rejects(lockDataPath(dir, elsewhere()), inUse(dir, process.pid))
  await lock.release()
  assert.deepEqual(fs.readdirSync(dir), [])
})

test('a missing, non-directory or read-only path is refused with a clear error', async (t) => {
  const dir = folder(t)
  const missing = join(dir, 'missing')
  const file = join(dir, 'file')
  fs.writeFileSync(file, '')
  await assert.rejects(lockDataPath(missing), {
    message: `failed to lock data-path: ${missing} does not exist`,
  })
  await assert.rejects(lockDataPath(file), {
    message: `failed to lock data-path: ${file} is not a directory`,
  })
  const error = Object.assign(new Error('EROFS: read-only file system, link'), { code: 'EROFS' })
  const readOnly = { ...fs, linkSync: () => raise(error) }
  await assert.rejects(lockDataPath(dir, readOnly), {
    message: `failed to lock data-path: ${dir} is not writable - ${error.message}`,
    cause: error,
  })
  assert.deepEqual(fs.readdirSync(dir), ['file'])
})

test('a read-only folder can be locked for reading, unless a live process holds it', async (t) => {
  const dir = folder(t)
  const error = Object.assign(new Error('EROFS: read-only file system, link'), { code: 'EROFS' })
  const readOnly = (): LockFs => ({ ...elsewhere(), linkSync: () => raise(error) })
  const held = await lockDataPath(dir)
  await assert.rejects(lockDataPathForReading(dir, readOnly()), inUse(dir, process.pid))
  await held.release()
  await (await lockDataPathForReading(dir, readOnly())).release()

  // A name that refuses connections, as after a crash.
  fs.writeFileSync(join(dir, '.tsq-lock'), '')
  await (await lockDataPathForReading(dir, readOnly())).release()
  assert.deepEqual(fs.readdirSync(dir), ['.tsq-lock'])
})

test("the refusal of another user's folder names both users", { skip: LINUX_ONLY }, async (t) => {
  const dir = folder(t)
  const owner = fs.statSync(dir).uid
  const error = Object.assign(new Error('EACCES: permission denied'), { code: 'EACCES' })
  const denied = { ...fs, linkSync: () => raise(error), accessSync: () => raise(error) }
  const message = `failed to lock data-path: ${dir} is not writable - ${error.message}`
  await assert.rejects(lockDataPath(dir, denied), { message })
  t.mock.method(process as { getuid(): number }, 'getuid', () => 4242)
  await assert.rejects(lockDataPath(dir, denied), {
    message: `${message}; it belongs to user ${owner}, and this process runs as user 4242: change its owner with chown -R 4242`,
  })
})

test('a folder where no file can be created is refused', { skip: LINUX_ONLY }, async () => {
  await assert.rejects(lockDataPath('/proc'), DataPathError)
  await assert.rejects(
    lockDataPath('/sys'),
    /failed to lock data-path: \/sys (cannot hold a lock|is not writable) - /,
  )
})

test('a live lock that replaces the stale one at the last moment is restored', async (t) => {
  const dir = folder(t)
  const dead = new Child(t, 'hold-lock', [dir])
  await dead.waitForLine('locked')
  await dead.kill('SIGKILL').ends()
  const name = join(dir, '.tsq-lock')

  // Another process takes over between the probe of the stale name and its renaming.
  const rival = createServer((socket) => socket.end('4242'))
  const rivalName = join(dir, 'rival')
  await new Promise<void>((resolve) => rival.listen({ path: rivalName }, resolve))
  t.after(() => rival.close())
  const late = {
    ...fs,
    renameSync: (from: fs.PathLike, to: fs.PathLike) => {
      fs.unlinkSync(name)
      fs.linkSync(rivalName, name)
      fs.renameSync(from, to)
    },
  }
  const rivalInode = fs.statSync(rivalName).ino
  await assert.rejects(lockDataPath(dir, late), inUse(dir, 4242))
  assert.equal(fs.statSync(name).ino, rivalInode)
  assert.deepEqual(fs.readdirSync(dir).toSorted(), ['.tsq-lock', 'rival'])
})

test('releasing leaves a lock alone that is no longer ours', async (t) => {
  const dir = folder(t)
  const lock = await lockDataPath(dir)
  const name = join(dir, '.tsq-lock')
  fs.unlinkSync(name)
  fs.writeFileSync(name, 'somebody else')
  await lock.release()
  assert.equal(fs.readFileSync(name, 'utf8'), 'somebody else')
})

test('old sockets of processes killed while starting are swept, new ones left alone', async (t) => {
  const dir = folder(t)
  const old = join(dir, '.tsq-lock.1.aaaaaaaa')
  const fresh = join(dir, '.tsq-lock.2.bbbbbbbb')
  fs.writeFileSync(old, '')
  fs.writeFileSync(fresh, '')
  fs.utimesSync(old, 1, 1)
  const lock = await lockDataPath(dir)
  assert.deepEqual(fs.readdirSync(dir).toSorted(), ['.tsq-lock', '.tsq-lock.2.bbbbbbbb'])
  await lock.release()
})

test('a held lock keeps no process alive', async (t) => {
  const holder = new Child(t, 'hold-lock', [folder(t), '--once'])
  assert.equal(await holder.ends(), 0)
})

function withoutLinks(): LockFs {
  return {
    ...elsewhere(),
    linkSync: () => raise(Object.assign(new Error('link'), { code: 'ENOTSUP' })),
  }
}

test(
  'a file lock replaces the socket where necessary, and each excludes the other',
  { skip: process.platform === 'linux' && commandMissing('flock', 'apt-get install util-linux') },
  async (t) => {
    const dir = folder(t)
    for (const holder of [elsewhere, withoutLinks, elsewhere]) {
      const lock = await lockDataPath(dir, holder())
      for (const rival of [withoutLinks, elsewhere])
        await assert.rejects(lockDataPath(dir, rival()), /is in use by another instance/)
      await lock.release()
    }
    assert.deepEqual(fs.readdirSync(dir), ['.tsq-lock-file'])
  },
)

test(
  'any user may probe the lock, and a stale one that cannot be probed is replaced',
  { skip: LINUX_ONLY },
  async (t) => {
    const dir = folder(t)
    const name = join(dir, '.tsq-lock')
    fs.chmodSync(dir, 0o777)
    const holder = new Child(t, 'hold-lock', [dir])
    await holder.waitForLine('locked')
    assert.equal(fs.statSync(name).mode & 0o777, 0o666)
    fs.chmodSync(name, 0o555)
    await new Child(t, 'hold-lock', [dir, '--unprivileged']).waitForLine(
      inUse(dir, holder.pid).message,
    )
    await holder.kill('SIGKILL').ends()
    await new Child(t, 'hold-lock', [dir, '--unprivileged']).waitForLine('locked')
  },
)

test('Windows is refused with a clear error', async (t) => {
  const { platform } = process
  Object.defineProperty(process, 'platform', { value: 'win32' })
  t.after(() => Object.defineProperty(process, 'platform', { value: platform }))
  await assert.rejects(lockDataPath('.'), /on Windows is not supported, .*WSL 2 or Docker$/)
})

function raise(error: Error): never {
  throw error
}

test(
  'a full disk is locked without a new file, and gets the socket once it fits',
  { skip: process.platform === 'linux' && commandMissing('flock', 'apt-get install util-linux') },
  async (t) => {
    const dir = folder(t)
    const error = Object.assign(new Error('ENOSPC'), { code: 'ENOSPC' })
    const full = (): LockFs => ({ ...elsewhere(), linkSync: () => raise(error) })
    const files = full()
    const lock = await lockDataPath(dir, files)
    assert.deepEqual(fs.readdirSync(dir), [])
    await assert.rejects(lockDataPath(dir, full()), inUse(dir, 'unknown'))
    Object.assign(files, { linkSync: fs.linkSync })
    await until('the socket is installed', () => fs.existsSync(join(dir, '.tsq-lock')))
    await assert.rejects(lockDataPath(dir, elsewhere()), inUse(dir, process.pid))
    await lock.release()
    assert.deepEqual(fs.readdirSync(dir), [])
  },
)

test('a linked module that is imported after locking is not loaded twice', async (t) => {
  const dir = folder(t)
  fs.writeFileSync(join(dir, 'real.mjs'), '')
  fs.symlinkSync('real.mjs', join(dir, 'link.mjs'))
  const real: unknown = await import(join(dir, 'real.mjs'))
  await using _ = await lockDataPath(dir)
  assert.equal(await import(join(dir, 'link.mjs')), real)
})
