import fs from 'node:fs'
import path from 'node:path'

import type { LogFiles } from '@tsq/broker'
import { STRANDED_MARK } from '@tsq/cluster'
import { exists } from '@tsq/daemon'

import { isMarkedDrained } from '../../system/drained-mark.ts'
import { describeReplaced, describeUnimported } from '../import/leftovers.ts'
import { importState } from '../import/records.ts'
import type { Finding } from './report.ts'

/** A problem for each thing in a data path, apart from its own topics, that may hold unfinished messages. */
export function findOtherBacklogs(files: LogFiles, dataPath: string): Finding[] {
  const findings: Finding[] = []
  const add = (where: string, text: string): void => {
    findings.push({ severity: 'problem', where, text })
  }
  if (exists(path.join(dataPath, 'topics', '.running')))
    add('topics/.running', 'shows that nsqd was killed: drain it again')
  if (exists(path.join(dataPath, '.restoring'))) add('.restoring', 'holds an unfinished restore')
  for (const parent of ['adopted', 'shards']) {
    for (const name of files.list(path.join(dataPath, parent))) {
      const copy = path.join(dataPath, parent, name)
      if (!fs.statSync(copy).isDirectory()) continue
      if (files.list(path.join(copy, 'topics')).every((entry) => entry.startsWith('.'))) continue
      if (files.readWhole(path.join(copy, STRANDED_MARK)) !== undefined)
        add(`${parent}/${name}`, 'may have messages that NATS has lost: see "tsq stranded"')
      else if (!isMarkedDrained(dataPath))
        add(
          `${parent}/${name}`,
          'is a copy of a stream in NATS, and no complete drain has ended it',
        )
    }
  }
  if (importState(dataPath) === 'wanted') add('.', 'has files of NSQ that were not imported')
  for (const text of [...describeUnimported(dataPath), ...describeReplaced(dataPath)])
    add('.', `is not drained: ${text}`)
  return findings
}
