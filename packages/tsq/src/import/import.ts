// `tsq import`: imports the data path of an nsqd 1.x.

import { argument, defineVerb, print } from '@tsq/daemon/command'
import { importDataPath, type ImportReport, importState, nsqdOptions } from '@tsq/nsqd'

import { counted, withProgress } from '../common/output.ts'

/** Why there was nothing to import, by what the data path held before. */
const WHY_NOTHING = {
  nothing: 'nothing to import: there are no files of nsqd 1.x',
  wanted: 'nothing to import',
  done: 'nothing to import: it was imported before, and the old files have not changed since',
  changed:
    'nothing imported: it was imported before, and nsqd 1.x has run on it since. The newer files were left unchanged',
} as const

export const importNsq = defineVerb({
  options: { nodeId: nsqdOptions.nodeId, maxBytesPerFile: nsqdOptions.maxBytesPerFile },
  args: { 'data-path': argument('the data directory of a stopped nsqd 1.x') },
  examples: ['/var/lib/nsq'],
  notes: ['The exit code is 1 if anything was unreadable or left out.'],
  async run({ options, args: { 'data-path': dataPath } }) {
    const state = importState(dataPath)
    const report = await withProgress((show) => importDataPath(dataPath, options, show))
    print(report === undefined ? WHY_NOTHING[state] : describe(report))
    const { topics = [], leftOut = [] } = report ?? {}
    return leftOut.length === 0 && topics.every(({ unread }) => unread.length === 0)
  },
})

function describe({ topics, leftOut }: ImportReport): string {
  const lines: string[] = []
  for (const topic of topics) {
    lines.push(`${topic.name}: ${counted(topic.messages, 'message')}`)
    for (const { name, pending } of topic.channels)
      lines.push(`  ${name}: ${pending} to be delivered`)
    for (const { file, fromByte, toByte } of topic.unread) {
      lines.push(`  bytes ${fromByte}-${toByte} of ${file} hold no readable message`)
    }
  }
  for (const sentence of leftOut) lines.push(`left out: ${sentence}`)
  lines.push(`imported ${counted(topics.length, 'topic')}; the old files are unchanged`)
  return lines.join('\n')
}
