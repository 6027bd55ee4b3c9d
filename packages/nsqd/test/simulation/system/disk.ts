import type { LogFiles, MemoryFiles, Steps } from '@tsq/broker'
import { FaultyFiles, noSpace } from '@tsq/broker/testing'

/** Thrown by disk changes once the process has died. Whatever the process does afterwards is ignored. */
export class ProcessDied extends Error {
  override readonly name = 'ProcessDied'
}

/** The properties of a disk that outlive a process. */
export interface Volume {
  readonly hasJournal: boolean
  totalBytes(): number
  /** Called when a write does not fit. */
  onFull(): void
}

/** A process's view of the disk. The process can die in any call that changes something, including in the middle of a write. */
export class Disk extends FaultyFiles {
  /** Syncs report success but do nothing. */
  ignoresSyncs = false
  /** Called once, in the call that the process does not survive. */
  onDeath: () => void = () => undefined
  #isDead = false
  /** How many calls the process survives. */
  #callsLeft = Infinity
  /** The fraction of the fatal call that takes effect, from 0 to 1. */
  #fraction = 0
  readonly #files: MemoryFiles
  readonly #volume: Volume

  constructor(files: MemoryFiles, volume: Volume) {
    super(files)
    this.#files = files
    this.#volume = volume
  }

  get willDie(): boolean {
    return this.#callsLeft < Infinity
  }

  space(): ReturnType<NonNullable<LogFiles['space']>> {
    const totalBytes = this.#volume.totalBytes()
    if (totalBytes === Infinity) return undefined
    return { totalBytes, freeBytes: totalBytes - this.#files.usedBytes }
  }

  #checkSpace(parts: readonly Uint8Array[]): void {
    const bytes = parts.reduce((sum, { length }) => sum + length, 0)
    if (this.#isDead || bytes <= (this.space()?.freeBytes ?? Infinity)) return
    this.#volume.onFull()
    throw noSpace()
  }

  #commitJournal(): void {
    if (this.#volume.hasJournal && !this.#isDead) this.#files.commitJournal()
  }

  /** The process survives `calls` more calls, and dies in the next after completing `fraction` of it. */
  dieAfter(calls: number, fraction: number): void {
    this.#callsLeft = calls
    this.#fraction = fraction
  }

  /** The process is dead. */
  end(): void {
    this.#isDead = true
  }

  /** Whether the next call is the last one. @throws {ProcessDied} */
  #isLast(): boolean {
    if (this.#isDead) throw new ProcessDied()
    this.#callsLeft -= 1
    return this.#callsLeft < 0
  }

  #die(): never {
    this.#isDead = true
    this.onDeath()
    throw new ProcessDied()
  }

  /** For atomic calls, which take effect completely or not at all. */
  #change<T>(act: () => T): T {
    if (!this.#isLast()) return act()
    if (this.#fraction >= 0.5) act()
    return this.#die()
  }

  override open(file: string, mode: 'append' | 'read'): number {
    return mode === 'read' ? super.open(file, mode) : this.#change(() => super.open(file, mode))
  }

  override writev(descriptor: number, buffers: readonly Uint8Array[]): number {
    this.#checkSpace(buffers)
    if (!this.#isLast()) return super.writev(descriptor, buffers)
    const whole = Buffer.concat(buffers)
    const part = whole.subarray(0, Math.floor(whole.length * this.#fraction))
    if (part.length > 0) super.writev(descriptor, [part])
    return this.#die()
  }

  override truncate(descriptor: number, bytes: number): void {
    this.#change(() => super.truncate(descriptor, bytes))
  }

  override sync(descriptor: number): void {
    this.#change(() => {
      if (this.ignoresSyncs) return
      super.sync(descriptor)
      this.#commitJournal()
    })
  }

  override syncLater(descriptor: number, done: (error: Error | null) => void): void {
    const finish = (error: Error | null): void => {
      if (error === null) this.#commitJournal()
      done(error)
    }
    this.#change(() => {
      if (this.ignoresSyncs) this.clock.soon(() => done(null))
      else super.syncLater(descriptor, finish)
    })
  }

  override syncFolder(folder: string): void {
    this.#change(() => {
      if (this.ignoresSyncs) return
      super.syncFolder(folder)
      this.#commitJournal()
    })
  }

  override *replaceInSteps(file: string, parts: readonly Uint8Array[], sync: boolean): Steps<void> {
    this.#checkSpace(parts)
    const isLast = this.#isLast()
    if (!isLast || this.#fraction >= 0.5) {
      yield* super.replaceInSteps(file, parts, sync && !this.ignoresSyncs)
    }
    if (isLast) this.#die()
  }

  override makeFolder(folder: string): void {
    this.#change(() => super.makeFolder(folder))
  }

  override rename(from: string, to: string): void {
    this.#change(() => super.rename(from, to))
  }

  override remove(file: string): void {
    this.#change(() => super.remove(file))
  }

  override removeLater(file: string, done: (error: Error | null) => void): void {
    this.#change(() => this.#files.delay(() => super.removeLater(file, done)))
  }

  override removeFolder(folder: string): void {
    this.#change(() => super.removeFolder(folder))
  }

  override removeFolderLater(folder: string): void {
    // Not awaited by the caller, so a ProcessDied would go uncaught.
    if (!this.#isDead) this.#files.delay(() => super.removeFolder(folder))
  }
}
