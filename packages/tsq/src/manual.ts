// The command table and the relay's metrics for the generator of the reference pages, and a parser for the manual's tests.

export { parseTopology } from './apply/topology.ts'
export { commands } from './commands.ts'
export { relayMetrics } from './outbox/metrics.ts'
export { CLIENT_OPTION_FLAGS, loadCommands, type LoadedEntry } from './completion/words.ts'
