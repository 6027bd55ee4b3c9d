// `tsq/nsqjs`: the drop-in replacement for the nsqjs package.

export * from '@tsq/client/nsqjs'
export { default } from '@tsq/client/nsqjs'
