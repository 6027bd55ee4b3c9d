import type { Service } from '@tsq/daemon/command'

const daemon = { hasConfig: true, hasVersion: true }

export async function nsqd(): Promise<Service> {
  const { main, nsqdOptions: options } = await import('@tsq/nsqd')
  const examples = ['--data-path=/var/lib/nsq --lookupd-tcp-address=lookup1:4160']
  return { ...daemon, dropIn: 'nsqd', main, options, examples }
}

export async function nsqlookupd(): Promise<Service> {
  const { main, nsqlookupdOptions: options } = await import('@tsq/nsqlookupd')
  const examples = ['--broadcast-address=lookup1']
  return { ...daemon, dropIn: 'nsqlookupd', main, options, examples }
}

export async function nsqadmin(): Promise<Service> {
  const { main, nsqadminOptions: options } = await import('@tsq/nsqadmin')
  const examples = ['--lookupd-http-address=lookup1:4161']
  return { ...daemon, dropIn: 'nsqadmin', main, options, examples }
}
