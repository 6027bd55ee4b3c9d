// NSQ's utilities. Each is a function that takes the command's arguments and ends the process.

export {
  clientKeys,
  clientOptions,
  connectionOptionsOf,
  httpTlsOf,
} from './common/client-options.ts'
export type { ClientOptions } from './common/client-options.ts'
export { main as nsqStat } from './nsq-stat/main.ts'
export { nsqStatOptions } from './nsq-stat/options.ts'
export { main as nsqTail, tsqTail } from './nsq-tail/main.ts'
export { nsqTailOptions } from './nsq-tail/options.ts'
export { main as nsqToHttp } from './nsq-to-http/main.ts'
export { nsqToHttpOptions } from './nsq-to-http/options.ts'
export { main as nsqToNsq } from './nsq-to-nsq/main.ts'
export { nsqToNsqOptions } from './nsq-to-nsq/options.ts'
export { main as nsqToFile } from './nsq-to-file/main.ts'
export { nsqToFileOptions } from './nsq-to-file/options.ts'
export { main as toNsq } from './to-nsq/main.ts'
export { toNsqOptions } from './to-nsq/options.ts'
