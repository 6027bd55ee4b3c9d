import { spawnSync } from 'node:child_process'

import { missingTool } from './skip.ts'

/** The `skip` reason for a test that captures packets. */
export function whyNoCapture(): string | false {
  // With -d, tcpdump opens the interface, prints the compiled filter and exits.
  const { error, status } = spawnSync('tcpdump', ['-i', 'any', '-d', 'tcp port 1'])
  if (error !== undefined) return missingTool('tcpdump', 'apt-get install tcpdump')
  return status !== 0 && 'capturing is not permitted: run as root, or give tcpdump CAP_NET_RAW'
}
