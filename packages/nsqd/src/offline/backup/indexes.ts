import fs from 'node:fs'
import path from 'node:path'

import { parseSegmentName, Segment } from '@tsq/broker'

import type { NodeFiles } from '../../system/node-files.ts'

/**
 * Writes the index of every intact, sealed segment under a directory. Without an index, nsqd scans the segment
 * at every start and cannot detect that it was truncated.
 */
export function writeIndexes(folder: string, files: NodeFiles): void {
  const entries = fs.readdirSync(folder, { withFileTypes: true })
  for (const entry of entries) {
    if (entry.isDirectory()) writeIndexes(path.join(folder, entry.name), files)
  }
  const firsts = entries
    .filter((entry) => entry.isFile())
    .flatMap(({ name }) => parseSegmentName(name) ?? [])
  for (const first of firsts.toSorted((a, b) => a - b).slice(0, -1)) {
    const segment = new Segment(folder, first)
    const descriptor = files.open(segment.file, 'read')
    try {
      const isIntact = segment.scan(files, descriptor, false).length === 0
      if (isIntact && segment.bytes > 0) segment.writeIndex(files, true)
    } finally {
      files.close(descriptor)
    }
  }
}
