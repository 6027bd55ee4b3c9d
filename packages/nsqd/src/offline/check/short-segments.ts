import fs from 'node:fs'

import { type LogFiles, parseIndexName, readMissing, type Segment } from '@tsq/broker'

/** The segments whose files are gone or shorter than their indexes say, as the indexes describe them. An nsqd may be running. */
export function findShortSegments(files: LogFiles, folder: string): Segment[] {
  return files
    .list(folder)
    .toSorted()
    .flatMap((name) => {
      const first = parseIndexName(name)
      const indexed = first === undefined ? undefined : readMissing(files, folder, first)
      if (indexed === undefined) return []
      const bytes = fs.statSync(indexed.file, { throwIfNoEntry: false })?.size ?? 0
      // nsqd removes the index before it removes or shortens a segment, so reading it again rules that out.
      return bytes < indexed.bytes && indexed.indexedBytes(files) === indexed.bytes ? [indexed] : []
    })
}
