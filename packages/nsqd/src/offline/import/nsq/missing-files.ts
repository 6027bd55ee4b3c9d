import path from 'node:path'

import { type DiskQueue, parseDataFile } from './queue-files.ts'

/** Ends each message of {@link describeMissing}. */
export const LOSS_SUFFIX = ', although NSQ recorded unread messages there'

/** A message for each part of a queue that its meta file lists as unread, but that does not exist. */
export function describeMissing({ base, meta, names, files }: DiskQueue): string[] {
  if (meta === undefined || meta.writeFile === Infinity) return []
  const { readFile, readPosition, writeFile, writePosition } = meta
  if (readFile === writeFile && readPosition >= writePosition) return []
  const nameOf = (number: number): string =>
    `${base}.diskqueue.${String(number).padStart(6, '0')}.dat`
  // NSQ creates a file when it writes the first message to it.
  const end = writePosition > 0 ? writeFile + 1 : writeFile
  const present = names
    .map((name) => parseDataFile(name)!.number)
    .filter((number) => number >= readFile && number < end)
    .toSorted((a, b) => a - b)
  const missing: string[] = []
  let expected = readFile
  for (const number of [...present, end]) {
    if (number === expected + 1) missing.push(`${nameOf(expected)} is missing`)
    else if (number > expected)
      missing.push(`${nameOf(expected)} to ${nameOf(number - 1)} are missing`)
    expected = number + 1
  }
  for (const { file, bytes } of files) {
    const name = path.basename(file)
    if (name === nameOf(writeFile) && bytes < writePosition)
      missing.push(`bytes ${bytes}-${writePosition} of ${name} are missing`)
    else if (name !== nameOf(writeFile) && bytes === 0 && parseDataFile(name)!.number < end)
      missing.push(`${name} is empty`)
  }
  return missing.map((text) => text + LOSS_SUFFIX)
}
