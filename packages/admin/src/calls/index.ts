// The client of `POST /calls`. Internal: for `Queue`, nsqadmin and the commands.

export { type Answer, type AskOptions, JobCaller } from './job-caller.ts'
