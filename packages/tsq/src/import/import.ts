// `tsq import`: imports the data path of an nsqd 1.x.

import { boolean, StartupError } from '@tsq/daemon'
import { argument, defineVerb, print, UsageError } from '@tsq/daemon/command'
import {
  describeReplaced,
  describeUnimported,
  importDataPath,
  type ImportOptions,
  type ImportReport,
  importState,
  nsqdOptions,
  removeOldFiles,
} from '@tsq/nsqd'

import { counted, withProgress } from '../common/output.ts'

/** Why there was nothing to import, by what the data path holds. */
const WHY_NOTHING = {
  nothing: 'nothing to import: there are no files of nsqd 1.x',
  wanted: 'nothing to import',
  done: 'nothing to import: it was imported before, and the old files have not changed since',
  changed:
    'nothing to import: it was imported before. The old files have changed since, but hold no new messages',
} as const

export const importNsq = defineVerb({
  options: {
    nodeId: nsqdOptions.nodeId,
    maxBytesPerFile: nsqdOptions.maxBytesPerFile,
    recover: boolean({
      flag: 'recover',
      default: false,
      doc: 'also import the files that NSQ no longer reads, such as *.bad; this can bring back finished messages and deleted channels',
    }),
    removeOldFiles: boolean({
      flag: 'remove-old-files',
      default: false,
      doc: "instead of importing, check which of NSQ's queue files have an intact copy in tsq, and delete those; tsq's nsqd may be running",
    }),
  },
  args: { 'data-path': argument('the data directory of a stopped nsqd 1.x') },
  examples: ['/var/lib/nsq', '--remove-old-files /var/lib/nsq'],
  notes: [
    'If NSQ has run since an earlier import, that import is moved aside and replaced, unless tsq has used it.',
    'The exit code is 1 if anything was unreadable, missing or left out. Files that NSQ no longer reads are listed as "left alone", and do not count.',
  ],
  async run({ options, args: { 'data-path': dataPath } }) {
    if (options.removeOldFiles && options.recover)
      throw new UsageError('use either --recover or --remove-old-files')
    try {
      return options.removeOldFiles ? remove(dataPath) : await importAndPrint(dataPath, options)
    } finally {
      for (const text of describeReplaced(dataPath)) print(text)
    }
  },
})

/** Returns false if anything was unreadable or left out. */
async function importAndPrint(dataPath: string, options: ImportOptions): Promise<boolean> {
  const report = await withProgress((show) => importDataPath(dataPath, options, show))
  if (report !== undefined) print(describe(report))
  const problems = describeUnimported(dataPath)
  if (problems.length > 0) throw new StartupError(problems.join('\n'))
  if (report === undefined) print(WHY_NOTHING[importState(dataPath)])
  const { topics = [], leftOut = [] } = report ?? {}
  return leftOut.length === 0 && topics.every(({ unread }) => unread.length === 0)
}

/** Returns false if a file had to be kept because tsq does not have all of its messages. */
function remove(dataPath: string): boolean {
  const { removed, leftAlone, notImported, unverified } = removeOldFiles(dataPath)
  for (const name of leftAlone) print(`left alone: ${name}`)
  if (leftAlone.length > 0)
    print('NSQ would not deliver those files either. Delete them unless you want to recover them')
  for (const name of notImported)
    print(
      `kept: ${name} is damaged, was left out of the import, or belongs to a topic that is gone`,
    )
  for (const name of unverified) print(`not verified: ${name}`)
  if (unverified.length > 0)
    print(
      "Those files were imported, but some messages of their topics have left tsq's log, either finished or lost. Delete the files if consumers have received that backlog. Otherwise move them and their meta files to a new directory, and drain it with a second nsqd",
    )
  print(`removed ${counted(removed.length, 'queue file')} of NSQ`)
  return notImported.length === 0 && unverified.length === 0
}

function describe({ topics, leftOut, leftAlone, replaced }: ImportReport): string {
  const lines = [...replaced]
  for (const topic of topics) {
    lines.push(`${topic.name}: ${counted(topic.messages, 'message')}`)
    for (const { name, pending } of topic.channels)
      lines.push(`  ${name}: ${pending} to be delivered`)
    for (const { file, fromByte, toByte } of topic.unread) {
      lines.push(`  bytes ${fromByte}-${toByte} of ${file} hold no readable message`)
    }
  }
  for (const sentence of leftOut) lines.push(`left out: ${sentence}`)
  for (const name of leftAlone) lines.push(`left alone: ${name}`)
  if (leftAlone.length > 0)
    lines.push('NSQ would not deliver those files either. --recover imports them')
  lines.push(`imported ${counted(topics.length, 'topic')}; the old files are unchanged`)
  return lines.join('\n')
}
