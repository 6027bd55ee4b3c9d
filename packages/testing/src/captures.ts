import { spawnSync } from 'node:child_process'

import { missingTool } from './skip.ts'

/** For the option `skip` of a test that captures. */
export function whyNoCapture(): string | false {
  // It opens the interface, says how it would filter, and ends.
  const { error, status } = spawnSync('tcpdump', ['-i', 'any', '-d', 'tcp port 1'])
  if (error !== undefined) return missingTool('tcpdump', 'apt-get install tcpdump')
  return status !== 0 && 'capturing is not permitted: run as root, or give tcpdump CAP_NET_RAW'
}
