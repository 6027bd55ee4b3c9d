// `tsq check` and `tsq info`: what is on a data path.

import { boolean } from '@tsq/daemon'
import { argument, defineVerb, print, printJson } from '@tsq/daemon/command'
import { checkDataPath, checkDrained, type DataPathReport, describeDataPath } from '@tsq/nsqd'
import { formatSize } from '@tsq/protocol'

import { counted, json, withProgress } from '../common/output.ts'

const shared = {
  options: { json },
  args: { 'data-path': argument("nsqd's data directory") },
  examples: ['/var/lib/nsq'],
}

export const check = defineVerb({
  ...shared,
  options: {
    json,
    drained: boolean({
      flag: 'drained',
      default: false,
      doc: 'also fail if the data path has unfinished messages, or if that cannot be ruled out',
    }),
  },
  async run({ options, args }) {
    const inspect = options.drained ? checkDrained : checkDataPath
    const report = await withProgress((show) => inspect(args['data-path'], show))
    const problems = report.findings.filter(({ severity }) => severity === 'problem').length
    if (options.json) printJson(report)
    else
      print(
        describe(report),
        '',
        problems === 0 ? 'no problems found' : counted(problems, 'problem'),
      )
    return problems === 0
  },
})

export const info = defineVerb({
  ...shared,
  async run({ options, args }) {
    const report = await withProgress((show) => describeDataPath(args['data-path'], show))
    if (options.json) printJson(report)
    else print(describe(report))
  },
})

function describe({ dataPath, topics, findings, messages, bytes }: DataPathReport): string {
  const lines = [
    `${dataPath}: ${counted(topics.length, 'topic')}, ${counted(messages, 'message')}, ${formatSize(bytes)}`,
  ]
  for (const topic of topics) {
    const { name, isPaused, segments, firstSequence, endSequence } = topic
    const range = endSequence > firstSequence ? `, ${firstSequence}-${endSequence - 1}` : ''
    lines.push(
      `  ${name}${isPaused ? ' (paused)' : ''}: ${counted(topic.messages, 'message')}, ` +
        `${formatSize(topic.bytes)} in ${counted(segments, 'segment')}${range}`,
    )
    for (const channel of topic.channels) {
      const deferred = channel.deferred > 0 ? `, ${channel.deferred} of them deferred` : ''
      const paused = channel.isPaused ? ' (paused)' : ''
      lines.push(`    ${channel.name}${paused}: ${channel.owed} to be finished${deferred}`)
    }
  }
  for (const { severity, where, text } of findings) lines.push(`${severity}: ${where} ${text}`)
  return lines.join('\n')
}
