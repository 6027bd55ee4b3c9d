// npm run archive: packs tsq with this Node into release/, for machines that have none.

import path from 'node:path'
import { parseArgs } from 'node:util'

import { root } from '../manifests.ts'
import { buildArchive } from './build.ts'

const USAGE = `Usage: npm run archive -- [--nats-server=<file>] [--output=<folder>]

Writes tsq-<version>-<os>-<arch>.tar.gz and its checksum, for the platform of the Node that runs this.
  --nats-server  a program to include, with its LICENSE beside it as in NATS's downloads
  --output       by default release/`

/** npm runs a script in the root, wherever it was called. */
function fromCaller(file: string): string {
  return path.resolve(process.env['INIT_CWD'] ?? '.', file)
}

try {
  const { values } = parseArgs({
    options: {
      'nats-server': { type: 'string' },
      output: { type: 'string' },
      help: { type: 'boolean', short: 'h' },
    },
  })
  // Without "--" before them, npm takes the flags for its own settings, and passes them on as variables.
  const natsServer = values['nats-server'] ?? process.env['npm_config_nats_server']
  const output = values.output ?? process.env['npm_config_output'] ?? path.join(root, 'release')
  if (values.help) console.log(USAGE)
  else
    console.log(
      buildArchive(
        fromCaller(output),
        natsServer === undefined ? undefined : fromCaller(natsServer),
      ),
    )
} catch (error) {
  console.error(`cannot build the archive: ${(error as Error).message}`)
  process.exitCode = 1
}
