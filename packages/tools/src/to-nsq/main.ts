import { makeProducer } from '../common/clients.ts'
import { runTool } from '../common/run-tool.ts'
import { type ToNsqOptions, toNsqOptions, toNsqProblem } from './options.ts'
import { ToNsq } from './to-nsq.ts'

/** `to_nsq`: publishes the records of standard input. */
export function main(argv: readonly string[]): Promise<void> {
  return runTool({
    program: 'to_nsq',
    table: toNsqOptions,
    argv,
    hasVersion: false,
    check: toNsqProblem,
    prepare: chooseNode,
    start: (options, { end, fail }) => {
      const tool = new ToNsq(options, process.stdin)
      tool.run().then(end, fail)
      return Promise.resolve(tool)
    },
  })
}

/** Every address gets every record, so only one of a connection file's is used: the first reachable, or else the last. */
async function chooseNode(options: ToNsqOptions): Promise<ToNsqOptions> {
  const { connectionFile, nsqdTcpAddresses, producerOpt } = options
  if (connectionFile === '') return options
  for (const nsqd of nsqdTcpAddresses.slice(0, -1)) {
    await using producer = makeProducer('to_nsq', nsqd, producerOpt)
    producer.on('error', () => undefined)
    const isReachable = await producer.connect().then(
      () => true,
      () => false,
    )
    if (isReachable) return { ...options, nsqdTcpAddresses: [nsqd] }
  }
  return { ...options, nsqdTcpAddresses: nsqdTcpAddresses.slice(-1) }
}
