// The nsqlookupd of the parts that need discovery.

import { DaemonProcess, until } from '@tsq/testing'

import { CLUSTER_WAIT, commandOf } from './scenario.ts'

export async function startLookupd(checkout: string): Promise<DaemonProcess> {
  const flags = [
    '--tcp-address=127.0.0.1:0',
    '--http-address=127.0.0.1:0',
    '--broadcast-address=127.0.0.1',
  ]
  const lookupd = new DaemonProcess([process.execPath, commandOf(checkout), 'nsqlookupd', ...flags])
  await lookupd.listening()
  return lookupd
}

export const lookupdFlag = (lookupd: DaemonProcess): string =>
  `--lookupd-tcp-address=${lookupd.tcpAddress}`

export async function untilRegistered(lookupd: DaemonProcess, topic: string): Promise<void> {
  const isListed = async (): Promise<boolean> =>
    (await lookupd.get(`/lookup?topic=${topic}`)).includes('tcp_port')
  await until(`nsqlookupd lists ${topic}`, isListed, CLUSTER_WAIT)
}
