import { ManualClock } from '../../src/in-memory/manual-clock.ts'
import { MemoryFiles } from '../../src/in-memory/memory-files.ts'
import type { Steps } from '../../src/base/steps.ts'
import { noSpace } from '../support/faulty-files.ts'

/** Files in memory with a capacity. */
export class SmallVolume extends MemoryFiles {
  totalBytes: number

  constructor(totalBytes: number) {
    super(new ManualClock())
    this.totalBytes = totalBytes
  }

  space() {
    return { freeBytes: this.totalBytes - usedBytes(this), totalBytes: this.totalBytes }
  }

  override writev(descriptor: number, buffers: readonly Uint8Array[]): number {
    this.#checkSpace(buffers)
    return super.writev(descriptor, buffers)
  }

  override replaceInSteps(file: string, parts: readonly Uint8Array[], sync: boolean): Steps<void> {
    this.#checkSpace(parts)
    return super.replaceInSteps(file, parts, sync)
  }

  #checkSpace(parts: readonly Uint8Array[]): void {
    if (parts.reduce((sum, { length }) => sum + length, 0) > this.space().freeBytes) throw noSpace()
  }
}

export function usedBytes(files: MemoryFiles): number {
  let bytes = 0
  for (const file of files.allFiles()) {
    const descriptor = files.open(file, 'read')
    bytes += files.size(descriptor)
    files.close(descriptor)
  }
  return bytes
}
