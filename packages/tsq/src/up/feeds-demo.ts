// What `tsq up --demo feeds` adds to a cluster: the feeds service and its simulated users.

import path from 'node:path'

import { exists, makeFolder, putFile } from '@tsq/daemon'

const CONFIGURATION = `# Read at each start. "tsq feeds --help" and the guide to activity feeds describe the options.

max_page_size = 1000

[[groups]]
name = "timeline"

[groups.ranking.popular]
score = "simple_gauss(time) * (reaction_counts.like + 1)"
functions.simple_gauss = { base = "decay_gauss", scale = "5d", offset = "1d", decay = 0.3 }
`

/** Creates the data path of the feeds service, with an editable configuration file. Returns the service's arguments. */
export function feedsFlags(dataFolder: string, address: string, nsqd: readonly string[]): string[] {
  const folder = path.join(dataFolder, 'feeds')
  const file = path.join(folder, 'feeds.toml')
  makeFolder(folder)
  if (!exists(file)) putFile(file, CONFIGURATION)
  return [
    'feeds',
    `--config=${file}`,
    `--data-path=${folder}`,
    `--http-address=${address}`,
    // Only the demo's server subscribes. It finds the port in /ready.
    '--realtime-address=127.0.0.1:0',
    ...nsqd.map((one) => `--nsqd-tcp-address=${one}`),
  ]
}
