import { findLocalLookupd } from '@tsq/admin'
import { WATCHING_SUFFIX } from '@tsq/protocol'

import { FatalError, isConnectionRefused } from '../common/fatal-error.ts'
import { logLine } from '../common/go-log.ts'
import { runTool, type ToolContext } from '../common/run-tool.ts'
import { addressProblem } from '../common/sources.ts'
import { NsqTail, temporaryChannel } from './nsq-tail.ts'
import { formatProblem, type NsqTailOptions, nsqTailOptions, nsqTailProblem } from './options.ts'
import { refuseToTakeBacklog } from './refusal.ts'

const LOCAL_NSQD = '127.0.0.1:4150'
const LOCAL_NSQD_HTTP = '127.0.0.1:4151'

/** `nsq_tail`: prints the messages of topics. */
export function main(argv: readonly string[]): Promise<void> {
  return runTool({
    program: 'nsq_tail',
    table: nsqTailOptions,
    argv,
    check: nsqTailProblem,
    start: (values, context) => NsqTail.start(values, context),
  })
}

/**
 * `tsq tail <topic>...`: like nsq_tail, but topics can also be positional arguments. It consumes from every nsqd that
 * nsqlookupd knows, whether or not the topic exists there, so that it doesn't miss the first message. By default it
 * queries the local nsqlookupd or, if there is none, connects to the local nsqd. Its own channel only watches.
 */
export function tsqTail(argv: readonly string[]): Promise<void> {
  return runTool({
    program: 'tsq tail',
    table: nsqTailOptions,
    argv,
    takesArguments: true,
    shared: [['nsqdSecretFile'], ['nsqdTcpAddresses', 'lookupdHttpAddresses']],
    env: sharedEnvironment(),
    check: (values, words) => {
      const { nsqdTcpAddresses, lookupdHttpAddresses } = values
      const hasTopic = values.topics.length + words.length > 0
      if (!hasTopic) return 'usage: tsq tail [flags] <topic>...'
      const hasAddress = nsqdTcpAddresses.length + lookupdHttpAddresses.length > 0
      const problem = hasAddress
        ? addressProblem(nsqdTcpAddresses, lookupdHttpAddresses)
        : undefined
      return problem ?? formatProblem(values)
    },
    prepare: (values, words) =>
      withAddresses(withTarget(values, words)).catch((cause: Error) => {
        throw new FatalError(cause.message, { cause })
      }),
    // It calls `exit` only when its output pipe is closed, which every tsq command treats as success.
    start: (values, context) => startHere(values, { ...context, exit: () => context.exit(0) }),
  })
}

async function startHere(values: NsqTailOptions, context: ToolContext): Promise<NsqTail> {
  try {
    return await NsqTail.start(values, context, values.lookupdHttpAddresses.length > 0)
  } catch (error) {
    if (!isConnectionRefused(error)) throw error
    const hint = 'is an nsqd running there? "tsq up" starts one'
    throw new FatalError(`${error.message}; ${hint}`, { cause: error })
  }
}

function withTarget(values: NsqTailOptions, words: readonly string[]): NsqTailOptions {
  const channel = values.channel || temporaryChannel(WATCHING_SUFFIX)
  return { ...values, topics: [...values.topics, ...words], channel }
}

/** `tsq pub` needs one nsqd's address, but only nsqlookupd knows all nodes, so its variable is preferred. */
function sharedEnvironment(): NodeJS.ProcessEnv {
  const lookupds = listIn('TSQ_CLI_LOOKUPD_HTTP_ADDRESS')
  return {
    ...process.env,
    TSQ_CLI_LOOKUPD_HTTP_ADDRESS: lookupds,
    TSQ_CLI_NSQD_TCP_ADDRESS: lookupds === '' ? listIn('TSQ_CLI_NSQD_TCP_ADDRESS') : '',
  }
}

function listIn(variable: string): string {
  return (process.env[variable] ?? '')
    .split(/[\s,]+/)
    .filter(Boolean)
    .join(',')
}

async function withAddresses(values: NsqTailOptions): Promise<NsqTailOptions> {
  if (values.nsqdTcpAddresses.length > 0) return values
  let lookupds = values.lookupdHttpAddresses
  if (lookupds.length === 0) {
    const near = await findLocalLookupd()
    if (near === undefined) {
      logLine(`no nsqlookupd on this machine: reading only from the nsqd at ${LOCAL_NSQD}`)
      await refuseToTakeBacklog(values, { lookupds: [], nsqds: [LOCAL_NSQD_HTTP] })
      return { ...values, nsqdTcpAddresses: [LOCAL_NSQD] }
    }
    lookupds = [near]
  }
  await refuseToTakeBacklog(values, { lookupds })
  return { ...values, lookupdHttpAddresses: lookupds.map(allNodesAt) }
}

/** The URL that lists all nodes. Without a path the consumer would only ask which nodes have the topic. */
function allNodesAt(lookupd: string): string {
  const isAddress = /^(https?:\/\/)?[^/]+$/.test(lookupd)
  if (!isAddress) return lookupd
  return `${lookupd.startsWith('http') ? '' : 'http://'}${lookupd}/nodes`
}
