import path from 'node:path'

import { decodeName, STATE_FILE } from '@tsq/broker'
import { parseTopicName } from '@tsq/protocol'

import { NodeFiles } from '../../system/node-files.ts'
import type { Finding } from '../check/report.ts'
import { findShortSegments } from '../check/short-segments.ts'
import { TopicCheck } from '../check/topic-check.ts'
import type { Manifest } from './format.ts'

/** What a backup lacks because another program has removed or truncated segments. */
export function findLosses(dataPath: string, copied: Manifest['files']): Finding[] {
  const files = new NodeFiles()
  const isMarkedRunning = files.readWhole(path.join(dataPath, 'topics', '.running')) !== undefined
  const states = copied.filter((file) => path.posix.basename(file.path) === STATE_FILE)
  return states.flatMap((state) => {
    const topic = path.posix.dirname(state.path)
    const folder = path.join(dataPath, topic)
    const name = parseTopicName(decodeName(path.basename(folder)))
    if (name === undefined || findShortSegments(files, folder).length === 0) return []
    const check = new TopicCheck(files, folder, name, { isDeep: false, isMarkedRunning })
    // Runs all steps of the check.
    Array.from(check.run())
    return check.losses.map(({ severity, where, text }) => ({
      severity,
      where: `${topic}/${path.posix.basename(where)}`,
      text,
    }))
  })
}
