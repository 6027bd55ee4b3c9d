// A capture as a recording that is never stored.

import { once } from 'node:events'
import { PassThrough } from 'node:stream'

import { Pipeline } from '../../pipeline/pipeline.ts'
import { encodeFileHeader } from '../../record/format/format.ts'
import { readRecording } from '../../record/format/read-recording.ts'
import type { Records } from '../../record/format/recorded.ts'
import { MAX_BODY_BYTES, Recorder } from '../../record/recorder.ts'
import type { Capture, SourceOptions } from './input-source.ts'

/** The capture waits when its reader is this far behind. */
const AHEAD_BYTES = 4 << 20

export class CaptureRecording implements Capture {
  readonly pipeline: Pipeline
  readonly recorder: Recorder
  /** Resolves when the pipeline has ended, so that its account is final. */
  ended: Promise<void> = Promise.resolve()
  readonly #stream: PassThrough
  readonly #closed = new AbortController()

  /** @param hosts see `RecorderOptions` */
  constructor(options: SourceOptions, hosts?: readonly string[], aheadBytes = AHEAD_BYTES) {
    const stream = (this.#stream = new PassThrough({ highWaterMark: aheadBytes }))
    this.recorder = new Recorder((block) => void stream.write(Buffer.from(block)), { hosts })
    this.pipeline = new Pipeline({
      ...options,
      keptBytes: MAX_BODY_BYTES,
      listener: this.recorder.event,
      onProgress: (now) => {
        this.recorder.tick(now)
        return stream.writableNeedDrain ? this.#drained() : undefined
      },
    })
    stream.on('close', () => {
      this.#closed.abort()
      this.pipeline.abort()
    })
  }

  /** @param read starts the pipeline on its input */
  records(read: (pipeline: Pipeline) => Promise<void>): AsyncGenerator<Records> {
    const stream = this.#stream
    stream.write(encodeFileHeader({ started: new Date(0).toISOString(), source: 'capture' }))
    const run = async (): Promise<void> => {
      await read(this.pipeline)
      this.recorder.addProblemsTo(this.pipeline.account)
      this.recorder.end()
      stream.end()
    }
    // The reader gets the error, even if it starts later.
    stream.on('error', () => {})
    this.ended = run().catch((error: unknown) => void stream.destroy(error as Error))
    return readRecording(stream)
  }

  close(): void {
    this.#stream.destroy()
  }

  async #drained(): Promise<void> {
    await once(this.#stream, 'drain', { signal: this.#closed.signal }).catch(() => {})
  }
}
