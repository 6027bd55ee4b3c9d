// `tsq/nsqjs`: the drop-in replacement for the nsqjs package.

export { default, Message, Reader, Writer } from '@tsq/client/nsqjs'
export type * from '@tsq/client/nsqjs'
