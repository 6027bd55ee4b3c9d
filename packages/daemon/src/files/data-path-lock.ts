// One nsqd per data path, however the last one ended. Node has no flock, so the lock is a listening Unix socket:
// the kernel closes it with the process, and anyone who finds its name can connect to see whether the process is
// alive.
//
// <dir>/.tsq-lock.<pid>.<random>   our own socket, made first
// <dir>/.tsq-lock                  a hard link to it; link() fails if the name exists, so one process wins
//
// A name that refuses connections is stale: its process is gone.
//
// The file can be removed while its nsqd runs, and a second one would start. So on Linux the folder is also locked
// by an abstract socket, named after its device and inode, which has no file to remove. It is not enough by itself:
// other systems have none, and a container has its own names unless it shares its host's network.
//
// Where the socket cannot be installed (no sockets or hard links on the file system, a path too long, another user's
// stale socket in a sticky directory), <dir>/.tsq-lock-file is locked with flock instead. That file is never removed,
// and every process that finds it locks it too, so the two methods exclude each other.
//
// A full disk may have no room for either name, yet nsqd must start so that consumers can free it. The folder itself is
// then locked with flock, and the socket is installed as soon as it fits.

import { randomBytes } from 'node:crypto'
import * as nodeFs from 'node:fs'
import { connect, createServer } from 'node:net'
import type { Server } from 'node:net'
import { basename, join, resolve as resolvePath } from 'node:path'

import { errorCodeOf, isFull, named } from '@tsq/protocol/system-errors'
import { lockFile } from './file-lock.ts'
import { StartupError } from '../process/startup-error.ts'

export const LOCK_NAME = '.tsq-lock'
export const LOCK_FILE_NAME = '.tsq-lock-file'
/** `sun_path` holds 108 bytes with the final zero on Linux, 104 on others. */
const MAX_SOCKET_PATH_BYTES = process.platform === 'linux' ? 107 : 103
const MAX_ATTEMPTS = 20
const FULL_RETRY_MS = 100
const PROBE_TIMEOUT_MS = 1_000
/** Sockets left by processes that were killed while starting are removed when they are older than this. */
const ORPHAN_AGE_MS = 60_000

const lockedFolders = new Set<string>()

/** Whether this process has locked the folder itself with flock, for lack of room. NSQ takes the same lock. */
export function holdsFolderLock(dir: string): boolean {
  return lockedFolders.has(resolvePath(dir))
}

/** The file calls that the lock makes; tests replace them by failing ones. */
export type LockFs = Pick<
  typeof nodeFs,
  | 'accessSync'
  | 'chmodSync'
  | 'statSync'
  | 'openSync'
  | 'closeSync'
  | 'linkSync'
  | 'renameSync'
  | 'unlinkSync'
  | 'readdirSync'
>

/** A data path that can't be used, or is in use. */
export class DataPathError extends StartupError {
  override readonly name = 'DataPathError'
  override readonly code = 'ERR_DATA_PATH'
  readonly path: string
  /** The id of the process that holds the lock, as it reported it. Undefined for any other cause. */
  holderPid: string | undefined

  constructor(path: string, problem: string, cause?: unknown) {
    super(`failed to lock data-path: ${path} ${problem}`, { cause })
    this.path = path
  }
}

/** Excludes other instances from the folder. It is released when the process ends, even by a crash. */
export interface DataPathLock extends AsyncDisposable {
  /** The absolute path of the folder. */
  readonly path: string
  /** Idempotent. */
  release(): Promise<void>
}

/**
 * Locks a folder for this process.
 *
 * @param dir must exist; empty means the current directory.
 * @throws {DataPathError} when it is missing, not a folder, not writable, or locked by a living process.
 */
export function lockDataPath(dir: string, fs: LockFs = nodeFs): Promise<DataPathLock> {
  return takeLock(dir, fs, false)
}

/** Like {@link lockDataPath}, for a process that changes nothing. It also accepts a read-only volume. */
export function lockDataPathForReading(dir: string, fs: LockFs = nodeFs): Promise<DataPathLock> {
  return takeLock(dir, fs, true)
}

async function takeLock(dir: string, fs: LockFs, onlyReads: boolean): Promise<DataPathLock> {
  if (process.platform === 'win32') {
    throw new StartupError(
      'storing messages on Windows is not supported, because the log needs POSIX file semantics: use WSL 2 or Docker',
    )
  }
  const path = resolvePath(dir)
  checkFolder(path, fs)
  const lock = new Lock(openFolder(path, fs), fs)
  try {
    await lock.acquire(onlyReads)
    // While the last stat was of a socket, Node's module loader does not resolve symbolic links, and loads a linked
    // package a second time.
    fs.statSync(path)
  } catch (error) {
    await lock.release()
    throw error instanceof DataPathError ? error : unusable(path, error)
  }
  return lock
}

class Lock implements DataPathLock {
  readonly #folder: Folder
  readonly #fs: LockFs
  readonly #servers: Server[] = []
  #hasAbstractName = false
  #socketInode: number | undefined
  #fileDescriptor: number | undefined
  #retryTimer: NodeJS.Timeout | undefined
  #retrying: Promise<void> | undefined
  #releasing: Promise<void> | undefined

  constructor(folder: Folder, fs: LockFs) {
    this.#folder = folder
    this.#fs = fs
  }

  get path(): string {
    return this.#folder.path
  }

  async acquire(onlyReads: boolean): Promise<void> {
    if (process.platform === 'linux')
      this.#servers.push(...(await takeAbstractName(this.#folder, this.#fs)))
    this.#hasAbstractName = this.#servers.length > 0
    try {
      await this.#lockSocket()
    } catch (error) {
      if (error instanceof DataPathError) throw error
      if (codeOf(error) !== 'EROFS') return this.#lockWithoutSocket(error)
      if (!onlyReads) throw error
      // No name can be installed, but an nsqd may have outlived the remount or use another mount.
      await this.#refuseIfAlive()
    }
    if (this.#inodeOf(LOCK_FILE_NAME) !== undefined) this.#lockFile()
  }

  async #lockSocket(): Promise<void> {
    const ownName = `${LOCK_NAME}.${process.pid}.${randomBytes(4).toString('hex')}`
    try {
      this.#servers.push(await listen(this.#folder.socketPath(ownName)))
      // Connecting needs write permission, and the next process may be another user's.
      this.#fs.chmodSync(join(this.path, ownName), 0o666)
      await takeName(this.#folder, ownName, this.#fs, (name) => this.#probe(name))
    } finally {
      // The lock's name keeps the socket; connecting to it works by inode.
      tryUnlink(join(this.path, ownName), this.#fs)
    }
    this.#socketInode = this.#inodeOf(LOCK_NAME)
    sweep(this.#folder, this.#fs)
  }

  async #lockWithoutSocket(socketError: unknown): Promise<void> {
    this.#fs.accessSync(this.path, nodeFs.constants.W_OK)
    const lacksRoom = isFull(socketError) && this.#inodeOf(LOCK_FILE_NAME) === undefined
    const isLocked = this.#lockFile(lacksRoom ? '.' : LOCK_FILE_NAME)
    await this.#refuseIfAlive()
    if (lacksRoom) this.#lockSocketLater()
    if (isLocked) return
    if (!this.#hasAbstractName) throw socketError
    process.emitWarning(
      `${this.path} is not locked against other containers or hosts: neither a Unix socket nor the flock command works there`,
      'TsqWarning',
    )
  }

  async #refuseIfAlive(): Promise<void> {
    if (this.#inodeOf(LOCK_NAME) === undefined) return
    const owner = await this.#probe(LOCK_NAME)
    if (owner.kind === 'alive') throw inUse(this.#folder, owner.pid)
  }

  #lockSocketLater(): void {
    if (this.#releasing !== undefined) return
    const retry = async (): Promise<void> => {
      const kept = this.#servers.length
      try {
        await this.#lockSocket()
      } catch (error) {
        await closeServers(this.#servers.splice(kept))
        if (isFull(error)) this.#lockSocketLater()
        else
          process.emitWarning(
            `${this.path} is not locked against other containers or hosts: ${(error as Error).message}`,
            'TsqWarning',
          )
      }
    }
    this.#retryTimer = setTimeout(() => void (this.#retrying = retry()), FULL_RETRY_MS).unref()
  }

  /** Returns false if flock is unavailable. */
  #lockFile(name = LOCK_FILE_NAME): boolean {
    const result = lockFile(`${this.path}/${name}`)
    if (result === 'busy') throw inUse(this.#folder, 'unknown')
    if (result === 'unsupported') return false
    this.#fileDescriptor = result
    if (name === '.') lockedFolders.add(this.path)
    return true
  }

  async #probe(name: string): Promise<ProbeResult> {
    const owner = await probe(this.#folder.socketPath(name))
    if (owner.kind !== 'denied') return owner
    // Only earlier releases leave a socket that others cannot probe. One that still ran in this network namespace would
    // hold the abstract name, and its data files are private to its user.
    if (this.#hasAbstractName) return { kind: 'dead' }
    throw new DataPathError(
      this.path,
      `was locked by another user; if that nsqd has stopped, remove ${join(this.path, LOCK_NAME)}`,
    )
  }

  #inodeOf(name: string): number | undefined {
    return inodeOf(join(this.path, name), this.#fs)
  }

  release(): Promise<void> {
    return (this.#releasing ??= this.#release())
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release()
  }

  async #release(): Promise<void> {
    clearTimeout(this.#retryTimer)
    if (this.#retrying !== undefined) await this.#retrying
    if (this.#fileDescriptor !== undefined) {
      this.#fs.closeSync(this.#fileDescriptor)
      lockedFolders.delete(this.path)
    }
    // Unlink before closing the socket, so that a clean shutdown never exposes a stale lock.
    try {
      if (this.#socketInode !== undefined && this.#inodeOf(LOCK_NAME) === this.#socketInode) {
        this.#fs.unlinkSync(join(this.path, LOCK_NAME))
      }
    } catch {
      // The name is stale once the socket is closed, and the next process replaces it.
    }
    await closeServers(this.#servers)
    this.#folder.close()
  }
}

/** A folder, held open where sockets in it are reached through its descriptor. */
interface Folder {
  readonly path: string
  /** The path to give bind or connect for a socket in the folder; short enough for the kernel. */
  socketPath(name: string): string
  close(): void
}

function openFolder(path: string, fs: LockFs): Folder {
  const longest = join(path, `${LOCK_NAME}.4194304.00000000.stale`)
  if (Buffer.byteLength(longest) <= MAX_SOCKET_PATH_BYTES) {
    return { path, socketPath: (name) => join(path, name), close: () => undefined }
  }
  if (process.platform !== 'linux') {
    const socketPath = (name: string): string => {
      if (Buffer.byteLength(join(path, name)) <= MAX_SOCKET_PATH_BYTES) return join(path, name)
      throw new Error('the path is too long for a Unix socket')
    }
    return { path, socketPath, close: () => undefined }
  }
  const descriptor = openOrFail(path, fs)
  return {
    path,
    socketPath: (name) => `/proc/self/fd/${descriptor}/${name}`,
    close: () => fs.closeSync(descriptor),
  }
}

function openOrFail(path: string, fs: LockFs): number {
  try {
    return fs.openSync(path, 'r')
  } catch (error) {
    throw unusable(path, error)
  }
}

function checkFolder(path: string, fs: LockFs): void {
  let isFolder: boolean
  try {
    isFolder = fs.statSync(path).isDirectory()
  } catch (error) {
    if (codeOf(error) === 'ENOENT') throw new DataPathError(path, 'does not exist', error)
    throw unusable(path, error)
  }
  if (!isFolder) throw new DataPathError(path, 'is not a directory')
}

/** Listens on a socket that replies with this process's pid. It does not keep the process alive. */
function listen(path: string): Promise<Server> {
  const server = createServer((socket) => {
    socket.on('error', () => socket.destroy())
    socket.end(String(process.pid), () => socket.destroy())
  })
  return new Promise((resolve, reject) => {
    server.once('error', reject)
    server.listen({ path }, () => {
      server.off('error', reject)
      // A probe that fails to be accepted must not bring the daemon down.
      server.on('error', () => undefined)
      server.unref()
      resolve(server)
    })
  })
}

/** Locks the folder by an abstract socket. Empty where the system has none. */
async function takeAbstractName(folder: Folder, fs: LockFs): Promise<Server[]> {
  const { dev, ino } = fs.statSync(folder.path, { bigint: true })
  const name = `\0tsq-lock.${dev}.${ino}`
  for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt += 1) {
    try {
      return [await listen(name)]
    } catch (error) {
      if (codeOf(error) !== 'EADDRINUSE') return []
    }
    const owner = await probe(name)
    if (owner.kind === 'alive') throw inUse(folder, owner.pid)
  }
  throw contended(folder)
}

/** Makes the lock's name a link to our socket, moving stale ones out of the way. */
async function takeName(
  folder: Folder,
  ownName: string,
  fs: LockFs,
  probeName: Probe,
): Promise<void> {
  const own = join(folder.path, ownName)
  const name = join(folder.path, LOCK_NAME)
  for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt += 1) {
    try {
      fs.linkSync(own, name)
      return
    } catch (error) {
      if (codeOf(error) !== 'EEXIST') throw error
    }
    const inode = inodeOf(name, fs)
    const owner = await probeName(LOCK_NAME)
    if (owner.kind === 'alive') throw inUse(folder, owner.pid)
    if (owner.kind === 'dead') await moveAway(folder, ownName, inode, fs, probeName)
  }
  throw contended(folder)
}

/**
 * Removes the stale name. Another process may replace it with a live one at any moment. So the file that was moved
 * is checked again, and put back unless it is the dead socket that was seen.
 */
async function moveAway(
  folder: Folder,
  ownName: string,
  deadInode: number | undefined,
  fs: LockFs,
  probeName: Probe,
): Promise<void> {
  const name = join(folder.path, LOCK_NAME)
  const asideName = `${ownName}.stale`
  const aside = join(folder.path, asideName)
  // No await between these: the name should be missing as briefly as possible.
  if (deadInode === undefined || inodeOf(name, fs) !== deadInode) return
  try {
    fs.renameSync(name, aside)
  } catch (error) {
    if (codeOf(error) === 'ENOENT') return
    throw error
  }
  const isSame = inodeOf(aside, fs) === deadInode
  // Inode numbers are reused, so the same number is checked once more.
  const owner = isSame ? await probeName(asideName) : undefined
  if (owner?.kind !== 'dead') {
    try {
      fs.linkSync(aside, name)
    } catch (error) {
      if (codeOf(error) !== 'EEXIST') throw error
    }
  }
  tryUnlink(aside, fs)
}

type ProbeResult =
  | { readonly kind: 'alive'; readonly pid: string }
  | { readonly kind: 'dead' }
  /** The name vanished meanwhile. */
  | { readonly kind: 'gone' }
  /** This user may not connect. */
  | { readonly kind: 'denied' }

/** Probes the socket of this name in the folder. */
type Probe = (name: string) => Promise<ProbeResult>

/** Asks a socket for its pid. A process that accepts the connection but is too busy to reply counts as alive. */
function probe(path: string): Promise<ProbeResult> {
  return new Promise((resolve) => {
    let pid = ''
    const socket = connect({ path })
    const finish = (owner: ProbeResult): void => {
      clearTimeout(deadline)
      socket.destroy()
      resolve(owner)
    }
    const alive = (): void => finish({ kind: 'alive', pid: /^\d+$/.test(pid) ? pid : 'unknown' })
    const deadline = setTimeout(alive, PROBE_TIMEOUT_MS)
    socket.on('data', (chunk) => {
      pid += chunk.toString('latin1').slice(0, 16)
    })
    socket.on('end', alive)
    socket.on('error', (error) => {
      const code = codeOf(error)
      if (code === 'ECONNREFUSED' || code === 'ENOTSOCK') finish({ kind: 'dead' })
      else if (code === 'ENOENT') finish({ kind: 'gone' })
      else if (code === 'EACCES') finish({ kind: 'denied' })
      else alive()
    })
  })
}

// Only called while holding the lock. Young sockets are left alone: their processes may still be starting.
function sweep(folder: Folder, fs: LockFs): void {
  for (const name of fs.readdirSync(folder.path)) {
    if (!name.startsWith(`${LOCK_NAME}.`)) continue
    const path = join(folder.path, basename(name))
    try {
      if (Date.now() - fs.statSync(path).mtimeMs > ORPHAN_AGE_MS) fs.unlinkSync(path)
    } catch {
      // Gone already, or not ours to remove; neither matters.
    }
  }
}

function inUse(folder: Folder, pid: string): DataPathError {
  const error = new DataPathError(folder.path, `is in use by another instance (process ${pid})`)
  error.holderPid = pid
  return error
}

function contended(folder: Folder): DataPathError {
  return new DataPathError(
    folder.path,
    `is contended: the lock changed hands ${MAX_ATTEMPTS} times`,
  )
}

function unusable(path: string, error: unknown): DataPathError {
  const code = codeOf(error)
  const reason = error instanceof Error ? named(error).message : String(error)
  if (code === 'EACCES' || code === 'EROFS') {
    const hint = code === 'EACCES' ? ownerHint(path) : ''
    return new DataPathError(path, `is not writable - ${reason}${hint}`, error)
  }
  return new DataPathError(path, `cannot hold a lock - ${reason}`, error)
}

/** A volume that an engine has created, or that NSQ's image has written, belongs to root. */
function ownerHint(path: string): string {
  const user = process.getuid?.()
  try {
    const { uid: owner } = nodeFs.statSync(path)
    if (user === undefined || owner === user) return ''
    return `; it belongs to user ${owner}, and this process runs as user ${user}: change its owner with chown -R ${user}`
  } catch {
    // The folder above it is closed too, which the reason already says.
    return ''
  }
}

function inodeOf(path: string, fs: LockFs): number | undefined {
  return fs.statSync(path, { throwIfNoEntry: false })?.ino
}

function tryUnlink(path: string, fs: LockFs): void {
  try {
    fs.unlinkSync(path)
  } catch {
    // Either already removed, or left for the next start to sweep.
  }
}

async function closeServers(servers: readonly Server[]): Promise<void> {
  const closed = servers.map((server) => new Promise((resolve) => server.close(resolve)))
  await Promise.all(closed)
}

function codeOf(error: unknown): string {
  return errorCodeOf(error) ?? ''
}
