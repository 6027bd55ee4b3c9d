// The client of `POST /calls` and `POST /watch`. Internal: for `Queue`, nsqadmin and the commands.

export { type FollowSteps, followToEnd } from './follow-to-end.ts'
export type { FollowOptions, Watched } from './following.ts'
export { JobCaller } from './job-caller.ts'
export type { Answer } from './types.ts'
export { WatchClient } from './watch-client.ts'
