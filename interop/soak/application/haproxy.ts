// HAProxy with the configuration of `tsq cluster init`. It begins with only the first machine, and
// gets the others without a restart.

import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { text } from 'node:stream/consumers'

import { ROUTER } from '../../partitions/limping/site/network.ts'

/** The listener `https-consumers`, for programs that both publish and consume. */
export const BALANCER_URL = `https://${ROUTER}:4252`
const CONTROL_SOCKET = 'haproxy.sock'

/** Writes its configuration, and returns the command that starts it. */
export function prepareHaproxy(generatedFile: string): string[] {
  const listeners = readFileSync(generatedFile, 'utf8').replaceAll(
    /server nsqd-[23].*/g,
    '$& disabled',
  )
  writeFileSync(
    'haproxy.cfg',
    `global\n  stats socket unix@${CONTROL_SOCKET} level admin\n${listeners}`,
  )
  return ['haproxy', '-db', '-n', '400', '-f', 'haproxy.cfg']
}

export async function enableAllMachines(): Promise<void> {
  for (const server of ['nsqd-2', 'nsqd-3', 'nsqd-2-dns', 'nsqd-3-dns']) {
    const control = connect(CONTROL_SOCKET)
    control.write(`enable server https-consumers/${server}\n`)
    assert.equal((await text(control)).trim(), '')
  }
}
