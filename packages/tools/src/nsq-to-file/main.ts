import { runTool } from '../common/run-tool.ts'
import { NsqToFile } from './nsq-to-file.ts'
import { firstProblem, nsqToFileOptions, nsqToFileProblem } from './options.ts'

/** `nsq_to_file`: archives topics to files. */
export function main(argv: readonly string[]): Promise<void> {
  return runTool({
    program: 'nsq_to_file',
    table: nsqToFileOptions,
    argv,
    checkFirst: firstProblem,
    check: nsqToFileProblem,
    start: (options, context) => Promise.resolve(new NsqToFile(options, context)),
    onHangup: (tool) => tool.hangUp(),
  })
}
