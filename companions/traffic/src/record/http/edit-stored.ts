// Changes exchanges in a file that `exchangeWriter` has written. Their order, connections and times stay, as do the file's
// header and notes.

import { Readable } from 'node:stream'

import type { Exchange } from '../../http/exchange.ts'
import { decodeExchange } from '../../replay/source/exchange-source.ts'
import { encodeFileHeader } from '../format/format.ts'
import { readRecording } from '../format/read-recording.ts'
import { splitPieces } from '../format/split-pieces.ts'
import { type ExchangeFormat, exchangeWriter } from './exchange-writer.ts'
import { CONNECTION_DIGITS, encodeGor, SEPARATOR } from './gor.ts'
import { harEntry } from './har.ts'
import { readGor } from './read-gor.ts'
import { readHar } from './read-har.ts'

const LF = Buffer.from('\n')

/** Returns the same object for an exchange that stays as it is. */
type Edit = (exchange: Exchange) => Exchange
type Pieces = AsyncIterable<Buffer>

/** Yields the bytes of the edited file. @throws {Error} if any part cannot be read, since the result would lack it */
export function editStored(format: ExchangeFormat, pieces: Pieces, edit: Edit): Pieces {
  return { tsqrec: editRecording, gor: editGor, har: editHar }[format](pieces, edit)
}

async function* editRecording(pieces: Pieces, edit: Edit): Pieces {
  const written: Buffer[] = []
  const notes: string[] = []
  const writer = exchangeWriter('tsqrec', (block) => written.push(Buffer.from(block)))
  const blocks = readRecording(pieces, (header) => written.push(encodeFileHeader(header)))
  for await (const { others } of blocks) {
    for (const record of others) {
      if (record.kind === 'exchange') writer.write(edit(decodeExchange(record)))
      else if (record.kind === 'note') notes.push(record.text)
      else refuse('it is damaged')
    }
    yield* written.splice(0)
  }
  writer.end(notes)
  yield* written
}

async function* editGor(pieces: Pieces, edit: Edit): Pieces {
  /** A request, and the response that directly follows it. */
  const pair: Buffer[] = []
  for await (const records of splitPieces(pieces, SEPARATOR, 'record')) {
    const written: Buffer[] = []
    // The last record is empty, and so completes the last pair.
    for (const record of records) {
      if (pair.length > 0 && record.toString('latin1', 0, 1) !== '2')
        written.push(...(await editGorPair(Buffer.concat(pair.splice(0)), edit)))
      if (record.length > 0) pair.push(record, SEPARATOR)
    }
    yield Buffer.concat(written)
  }
  if (pair.length > 0) refuse('its end is cut off')
}

async function editGorPair(bytes: Buffer, edit: Edit): Promise<Buffer[]> {
  const given = await onlyExchange(readGor(Readable.from([bytes]), refuse))
  const edited = edit(given)
  if (edited === given) return [bytes]
  // The reader numbers connections anew, but the id must still agree with the other records.
  const id = bytes.toString('latin1', 2, bytes.indexOf(' ', 2))
  const number = Number.parseInt(id.slice(0, CONNECTION_DIGITS), 16)
  const sequence = Number.parseInt(id.slice(CONNECTION_DIGITS), 16)
  return encodeGor({ ...edited, connection: { ...edited.connection, number } }, sequence)
}

/** Each entry has a line of its own. */
async function* editHar(pieces: Pieces, edit: Edit): Pieces {
  for await (const lines of splitPieces(pieces, LF, 'line')) {
    let written = ''
    for (const line of lines.map(String)) {
      const [, entry, comma] = /^(\{"startedDateTime".*\})(,?)$/s.exec(line) ?? []
      if (entry !== undefined) written += `${await editHarEntry(entry, edit)}${comma}\n`
      else if (line !== '') written += `${line}\n`
    }
    yield Buffer.from(written)
  }
}

async function editHarEntry(entry: string, edit: Edit): Promise<string> {
  const archive = Buffer.from(`{"log":{"entries":[${entry}]}}`)
  const given = await onlyExchange(readHar(Readable.from([archive]), refuse))
  const edited = edit(given)
  if (edited === given) return entry
  const { request, response } = JSON.parse(harEntry(edited)) as Record<string, unknown>
  return JSON.stringify({
    ...(JSON.parse(entry) as object),
    ...(edited.request !== given.request && { request }),
    ...(edited.response !== given.response && { response }),
  })
}

async function onlyExchange(batches: AsyncIterable<Exchange[]>): Promise<Exchange> {
  const exchanges: Exchange[] = []
  for await (const batch of batches) exchanges.push(...batch)
  return exchanges.length === 1 ? exchanges[0]! : refuse('an exchange cannot be read')
}

function refuse(reason: string): never {
  throw new Error(reason)
}
