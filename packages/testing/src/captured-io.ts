import { PassThrough, Writable } from 'node:stream'

export interface IoOptions {
  /** All of standard input. It is empty by default. */
  readonly input?: string | Uint8Array
  /** The whole environment. It is empty by default. */
  readonly env?: NodeJS.ProcessEnv
}

export interface Outcome {
  readonly code: number
  readonly out: string
  readonly err: string
}

/** Streams for `runCommand` that keep what a verb writes. None of them is a terminal. */
export class CapturedIo {
  readonly #out: Buffer[] = []
  readonly #err: Buffer[] = []
  readonly stdin: NodeJS.ReadStream
  readonly stdout = collector(this.#out)
  readonly stderr = collector(this.#err)
  readonly env: NodeJS.ProcessEnv
  exitCode: number | string | undefined

  constructor({ input = '', env = {} }: IoOptions = {}) {
    this.stdin = new PassThrough().end(input) as unknown as NodeJS.ReadStream
    this.env = env
  }

  /** The exit code and the output so far. */
  get outcome(): Outcome {
    const [out, err] = [Buffer.concat(this.#out), Buffer.concat(this.#err)]
    return { code: Number(this.exitCode ?? 0), out: out.toString(), err: err.toString() }
  }
}

function collector(chunks: Buffer[]): NodeJS.WriteStream {
  const write = (chunk: Buffer, _encoding: unknown, done: () => void): void => {
    // The writer may reuse its buffer.
    chunks.push(Buffer.from(chunk))
    done()
  }
  return new Writable({ write }) as NodeJS.WriteStream
}
