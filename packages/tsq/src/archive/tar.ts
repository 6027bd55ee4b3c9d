// Writes a .tar.gz file whose bytes depend only on the names and contents of its files, and on one given time. The install script of
// `tsq cluster` restarts nsqd whenever the package differs, and the `tar` of each system adds its own times and owners.
//
// archive => (header content padding)* zero-block zero-block, in the POSIX ustar format

import { gzipSync } from 'node:zlib'

export interface TarFile {
  readonly name: string
  readonly content: Buffer
  readonly isExecutable: boolean
}

const BLOCK_BYTES = 512
const NAME_BYTES = 100
const PREFIX_BYTES = 155
/** As in npm's packages. GNU tar warns about the time 0. */
const MODIFIED_SECONDS = Date.UTC(1985, 9, 26) / 1_000
const OFFSETS = {
  mode: 100,
  uid: 108,
  gid: 116,
  size: 124,
  modified: 136,
  checksum: 148,
  type: 156,
  magic: 257,
  prefix: 345,
}

/** @throws if a name is too long for the format. */
export function tarGzOf(files: readonly TarFile[], modifiedSeconds = MODIFIED_SECONDS): Buffer {
  return gzipSync(tarOf(files, modifiedSeconds))
}

/** It lists the directories too, since those that `tar` creates by itself get their mode from the umask. */
export function tarOf(files: readonly TarFile[], modifiedSeconds = MODIFIED_SECONDS): Buffer {
  const entries = new Map<string, TarFile>()
  for (const file of files) {
    for (const { index } of file.name.matchAll(/\//g)) {
      const name = file.name.slice(0, index + 1)
      entries.set(name, { name, content: Buffer.alloc(0), isExecutable: true })
    }
    entries.set(file.name, file)
  }
  const parts = [...entries.values()].flatMap((file) => [
    headerOf(file, modifiedSeconds),
    file.content,
    Buffer.alloc((BLOCK_BYTES - (file.content.length % BLOCK_BYTES)) % BLOCK_BYTES),
  ])
  return Buffer.concat([...parts, Buffer.alloc(2 * BLOCK_BYTES)])
}

function headerOf({ name, content, isExecutable }: TarFile, modifiedSeconds: number): Buffer {
  const header = Buffer.alloc(BLOCK_BYTES)
  const writeOctal = (offset: number, digits: number, value: number): void =>
    void header.write(`${value.toString(8).padStart(digits, '0')}\0`, offset)
  const [prefix, rest] = split(name)
  rest.copy(header)
  prefix.copy(header, OFFSETS.prefix)
  writeOctal(OFFSETS.mode, 7, isExecutable ? 0o755 : 0o644)
  writeOctal(OFFSETS.uid, 7, 0)
  writeOctal(OFFSETS.gid, 7, 0)
  writeOctal(OFFSETS.size, 11, content.length)
  writeOctal(OFFSETS.modified, 11, modifiedSeconds)
  header.write(name.endsWith('/') ? '5' : '0', OFFSETS.type)
  header.write('ustar\u000000', OFFSETS.magic)
  // The checksum counts its own field as spaces.
  header.write(' '.repeat(8), OFFSETS.checksum)
  writeOctal(
    OFFSETS.checksum,
    6,
    header.reduce((sum, byte) => sum + byte, 0),
  )
  return header
}

/** A long name is divided between two fields, at a slash. */
function split(name: string): [prefix: Buffer, rest: Buffer] {
  const bytes = Buffer.from(name)
  if (bytes.length <= NAME_BYTES) return [Buffer.alloc(0), bytes]
  const slash = bytes.indexOf('/', bytes.length - NAME_BYTES - 1)
  if (slash < 0 || slash > PREFIX_BYTES) throw new Error(`${name} is too long for a tar file`)
  return [bytes.subarray(0, slash), bytes.subarray(slash + 1)]
}
