// The client of `POST /calls`. Internal: for `Queue`, nsqadmin and the commands.

export { JobCaller } from './job-caller.ts'
export type { Answer, AskOptions } from './types.ts'
