import path from 'node:path'

import { DaemonProcess, SMALL_LIMITS, type TempFolder } from '@tsq/testing'

const OURS = path.resolve(import.meta.dirname, '../../../../packages/tsq/bin')
const ANY_TCP_PORT = '--tcp-address=127.0.0.1:0'

/** One daemon of each kind, with default options but on free ports. */
export interface Cluster {
  readonly nsqlookupd: DaemonProcess
  readonly nsqd: DaemonProcess
  readonly nsqadmin: DaemonProcess
}

/**
 * Starts a cluster for `use`, and ends it.
 *
 * @param bin the folder of other programs of these names, such as NSQ's own.
 */
export async function withCluster<T>(
  folder: TempFolder,
  bin: string | undefined,
  use: (cluster: Cluster) => Promise<T>,
): Promise<T> {
  await using nsqlookupd = start(bin, 'nsqlookupd', ANY_TCP_PORT)
  await nsqlookupd.listening()
  await using nsqd = start(
    bin,
    'nsqd',
    ANY_TCP_PORT,
    `--data-path=${folder.path}`,
    '--broadcast-address=127.0.0.1',
    `--lookupd-tcp-address=127.0.0.1:${nsqlookupd.tcpPort}`,
    `--max-msg-size=${SMALL_LIMITS.maxMsgSize}`,
    `--max-body-size=${SMALL_LIMITS.maxBodySize}`,
  )
  await using nsqadmin = start(
    bin,
    'nsqadmin',
    `--lookupd-http-address=127.0.0.1:${nsqlookupd.httpPort}`,
  )
  await Promise.all([nsqd.listening(), nsqadmin.listening()])
  return await use({ nsqlookupd, nsqd, nsqadmin })
}

function start(
  bin: string | undefined,
  program: keyof Cluster,
  ...flags: readonly string[]
): DaemonProcess {
  const command =
    bin === undefined
      ? [process.execPath, path.join(OURS, `${program}.js`)]
      : [path.join(bin, program)]
  return new DaemonProcess(
    [...command, '--http-address=127.0.0.1:0', ...flags],
    program === 'nsqadmin' ? ['HTTP'] : ['TCP', 'HTTP'],
  )
}
