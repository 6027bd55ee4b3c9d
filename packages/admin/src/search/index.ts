// Decides which node has a message, and whether every node that may have it has answered.
// See docs/dev/calls-across-nodes.md#one-search.

export { cancel, count, find, homeAmong, locate, promote } from './calls.ts'
export type { Answers, Bodies, Members, Params, Reply } from './members.ts'
export { isPending, wasWaiting } from './states.ts'
export { judge } from './verdict.ts'
export type { SearchResult } from './verdict.ts'
