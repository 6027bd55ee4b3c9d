import type { Random } from '@tsq/testing'

import type { DiskSpace, OpenMode } from '../../src/log/files.ts'
import { inputOutput, noSpace, SYSCALLS, tooManyOpenFiles } from '../support/faulty-files.ts'
import { RecordingFiles } from '../support/recording-files.ts'

export const FAILING_CALLS = [
  'sync',
  'syncFolder',
  'open',
  'readWhole',
  'write',
  'remove',
  'rename',
] as const
type FailingCall = (typeof FAILING_CALLS)[number]

/** A disk of finite size, on which calls can be made to fail. */
export class UnreliableFiles extends RecordingFiles {
  totalBytes = Infinity
  /** Each of these calls fails with the probability `rate`. */
  fault:
    | { readonly calls: readonly FailingCall[]; readonly rate: number; readonly random: Random }
    | undefined
  /** Runs whenever the disk reports an error. */
  onError: () => void = () => undefined

  #errorOf(call: FailingCall): Error | null {
    if (this.fault?.calls.includes(call) !== true || !this.fault.random.chance(this.fault.rate))
      return null
    this.onError()
    return call === 'open' || call === 'readWhole'
      ? tooManyOpenFiles()
      : inputOutput(call === 'write' ? call : SYSCALLS[call])
  }

  #check(call: FailingCall): void {
    const error = this.#errorOf(call)
    if (error !== null) throw error
  }

  /** What fits of a write. @throws if nothing does. */
  #fit(buffers: readonly Uint8Array[], overwrittenBytes = 0): Buffer[] {
    this.#check('write')
    const roomBytes = overwrittenBytes + (this.space()?.freeBytes ?? Infinity)
    if (roomBytes > 0) return [Buffer.concat(buffers).subarray(0, roomBytes)]
    this.onError()
    throw noSpace()
  }

  space(): DiskSpace | undefined {
    const { totalBytes } = this
    if (totalBytes === Infinity) return undefined
    return { totalBytes, freeBytes: Math.max(totalBytes - this.usedBytes, 0) }
  }

  override writev(descriptor: number, buffers: readonly Uint8Array[]): number {
    return super.writev(descriptor, this.#fit(buffers))
  }

  override writevAt(descriptor: number, buffers: readonly Uint8Array[], position: number): number {
    return super.writevAt(
      descriptor,
      this.#fit(buffers, this.size(descriptor) - position),
      position,
    )
  }

  override open(file: string, mode: OpenMode): number {
    this.#check('open')
    return super.open(file, mode)
  }

  override readWhole(file: string): Buffer | undefined {
    this.#check('readWhole')
    return super.readWhole(file)
  }

  override sync(descriptor: number): void {
    this.#check('sync')
    super.sync(descriptor)
  }

  override syncLater(descriptor: number, done: (error: Error | null) => void): void {
    const finish = this.beginSync(descriptor)
    this.delay(() => {
      const error = this.#errorOf('sync')
      if (error === null) finish()
      done(error)
    })
  }

  override syncFolder(folder: string): void {
    this.#check('syncFolder')
    super.syncFolder(folder)
  }

  override rename(from: string, to: string): void {
    this.#check('rename')
    super.rename(from, to)
  }

  override remove(file: string): void {
    this.#check('remove')
    super.remove(file)
  }
}
