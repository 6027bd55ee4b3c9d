// Compressed inputs, recognised by their first bytes.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { pipeline } from 'node:stream/promises'
import { createGunzip } from 'node:zlib'

import { CaptureError } from './capture-error.ts'

/** Enough for every signature. */
export const SIGNATURE_BYTES = 6
const CHUNK_BYTES = 256 << 10
const MAX_ERROR_CHARS = 500

/** Programs by the signature of their format, in hex. zstd and lz4 may begin with a skippable frame. */
const PROGRAMS: readonly (readonly [RegExp, string])[] = [
  [/^(?:28b52ffd|5.2a4d18)/, 'zstd'],
  [/^(?:04224d18|02214c18)/, 'lz4'],
  [/^fd377a585a00/, 'xz'],
  [/^425a683[1-9]/, 'bzip2'],
]

type Pieces = AsyncIterable<Buffer>

/** The program that decompresses an input is not installed. */
export class MissingProgramError extends Error {
  override readonly name = 'MissingProgramError'
  readonly program: string

  constructor(program: string) {
    super(`compressed with ${program}, which is not installed`)
    this.program = program
  }

  /** The error for the user. @param command such as `tsq sniff` */
  forInput(path: string, command: string): Error {
    const pipe = `${this.program} -dc ${path} | ${command} -`
    return new Error(`${path}: ${this.message}; install it, or pipe the data in: ${pipe}`)
  }
}

/**
 * Returns undefined for an input that is not compressed. A decompressor yields everything before any damage, and then
 * throws.
 */
export function decompressorFor(
  start: Buffer,
): ((pieces: Pieces) => AsyncGenerator<Buffer>) | undefined {
  const hex = start.toString('hex', 0, SIGNATURE_BYTES)
  if (hex.startsWith('1f8b')) return gunzip
  const program = PROGRAMS.find(([signature]) => signature.test(hex))?.[1]
  return program === undefined ? undefined : (pieces) => runDecompressor(program, pieces)
}

async function* gunzip(pieces: Pieces): AsyncGenerator<Buffer> {
  const stream = createGunzip({ chunkSize: CHUNK_BYTES })
  // Ending it while a write is pending would lose the output of that write if the input is truncated.
  const feed = async (): Promise<void> => {
    for await (const piece of pieces) await new Promise((done) => stream.write(piece, done))
    stream.end()
  }
  feed().catch((error: unknown) => stream.destroy(error as Error))
  try {
    yield* stream as Pieces
  } catch (cause) {
    // The iterator drops what was buffered at the error.
    for (let rest; (rest = stream.read() as Buffer | null) !== null;) yield rest
    throw new CaptureError(`gzip: ${(cause as Error).message}`, { cause })
  }
}

/** Of these formats, Node has only zstd, so one way serves them all. */
async function* runDecompressor(program: string, pieces: Pieces): AsyncGenerator<Buffer> {
  // In a process group of its own, so that Ctrl-C does not look like damage.
  const child = spawn(program, ['-dc'], { detached: true })
  await once(child, 'spawn').catch((error: NodeJS.ErrnoException) => {
    throw error.code === 'ENOENT' ? new MissingProgramError(program) : error
  })
  const closed = once(child, 'close')
  let stderr = ''
  child.stderr.on('data', (text: Buffer) => {
    stderr = (stderr + text.toString()).slice(-MAX_ERROR_CHARS)
  })
  // If its input fails, the program reports a truncated stream.
  pipeline(pieces, child.stdin).catch(() => {})
  try {
    yield* child.stdout as Pieces
    const [code] = (await closed) as [number | null]
    if (code !== 0) throw new CaptureError(`${program}: ${stderr.trim() || `exit code ${code}`}`)
  } finally {
    child.kill()
  }
}
