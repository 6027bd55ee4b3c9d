// A value can occur before the field that shows it to be a secret, so masking it everywhere takes two passes. Input files are
// read twice. Live traffic and pipes can be read only once, so their second pass is over the files that were written.

import { createReadStream, statSync } from 'node:fs'

import { Input } from '../../capture/input.ts'
import type { Exchange } from '../../http/exchange.ts'
import { Masking, type MaskingOptions } from '../../http/masking.ts'
import { ExchangeSource } from '../../replay/source/exchange-source.ts'
import type { SourceOptions } from '../../replay/source/input-source.ts'
import type { RecordingFile } from '../recording-file.ts'
import { editStored } from './edit-stored.ts'
import { formatOf } from './exchange-writer.ts'

/** The warning at the start of a command that will call {@link closeMasked}. */
export const MASKED_AT_END =
  'masking is completed when this command ends; do not move or share its files before then, or after it was killed'

/** The warning, if any, at the end of a command that has printed what it could read only once. @param command writes a file instead */
export function printedTooEarly(masking: Masking, command: string): string[] {
  if (!masking.needsSecondPass || !masking.hasMaskedValues) return []
  return [
    `a secret stays readable in the lines that are printed before a field shows it to be one, and a short one also in later lines; to share this traffic, save it with ${command} --output=FILE and the same masking flags, and print that with tsq recording cat`,
  ]
}

/** Returns a masking that knows the secrets of the input, if all of it can be read twice. @param paths empty for live traffic */
export async function maskingFor(
  values: MaskingOptions & SourceOptions['values'],
  paths: readonly string[],
  { isStored = true } = {},
): Promise<Masking> {
  const first = new Masking(values, { isStored })
  if (!first.needsSecondPass) return first
  const files = (await Input.openAll(paths)).filter(({ canReopen }) => canReopen)
  if (files.length === 0) return first
  await using source = new ExchangeSource({ command: '', values, warn: () => {} })
  try {
    for await (const batch of source.read(files.map(({ path }) => path)))
      for (const exchange of batch) first.apply(exchange)
  } catch {
    // The second reading reports what is wrong with a file, after it has written the exchanges before that place.
  }
  return new Masking(values, { isStored, firstPass: first, hasPipe: files.length < paths.length })
}

/**
 * Closes the files, and masks in them what was written before it was known to be a secret. Warns of each file where it cannot.
 *
 * @returns false if such a file is still there. Moving rotated files away is normal use, and no failure.
 */
export async function closeMasked(
  file: RecordingFile,
  masking: Masking | undefined,
  warn: (text: string) => void,
): Promise<boolean> {
  let isMasked = true
  try {
    file.close()
  } finally {
    if (masking?.needsSecondPass === true && !file.isEmpty)
      isMasked = await completeMasking(file, masking, warn)
  }
  return isMasked
}

async function completeMasking(
  file: RecordingFile,
  masking: Masking,
  warn: (text: string) => void,
): Promise<boolean> {
  warn('completing the masking; do not interrupt it')
  let hasFailed = false
  await masking.secondPass(async (mask) => {
    let completed = 0
    for (const path of file.paths) {
      let reason = 'it was moved or deleted'
      try {
        if (statSync(path, { throwIfNoEntry: false }) !== undefined) {
          if (await isChangedBy(mask, path)) await file.replace(path, edited(path, mask))
          completed += 1
          continue
        }
      } catch (error) {
        reason = (error as Error).message
        hasFailed = true
      }
      warn(
        `cannot complete the masking of ${path}: ${reason}; it may have secrets that are masked elsewhere, so keep it private, or record again`,
      )
    }
    return completed === file.paths.length
  })
  return !hasFailed
}

/** A file that needs no change is not copied, and so needs no space on the disk. */
async function isChangedBy(mask: (exchange: Exchange) => Exchange, path: string): Promise<boolean> {
  let isChanged = false
  const check = (exchange: Exchange): Exchange => {
    isChanged ||= mask(exchange) !== exchange
    return exchange
  }
  for await (const _ of edited(path, check)) if (isChanged) break
  return isChanged
}

async function* edited(
  path: string,
  edit: (exchange: Exchange) => Exchange,
): AsyncGenerator<Buffer> {
  const input = Input.of(path, createReadStream(path))
  try {
    yield* editStored(formatOf(path), input.pieces(), edit)
  } finally {
    await input.close()
  }
}
