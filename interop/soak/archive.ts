// Installs this release as docs/guides/run/archive.md does.

import { mkdirSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'

import { buildArchive } from '../deploy/archive.ts'
import { run } from '../partitions/limping/site/run.ts'

/** The paths of the programs in an unpacked archive. */
export interface Archive {
  readonly nsqd: string
  readonly tsq: string
  readonly natsServer: string
  /** The Node that `nsqd` and `tsq` start. */
  readonly node: string
}

/** Builds the archive in `folder`, checks its checksum, and unpacks it there. */
export async function installArchive(folder: string): Promise<Archive> {
  const file = await buildArchive(folder)
  await run('env', `--chdir=${dirname(file)}`, 'sha256sum', '--check', `${basename(file)}.sha256`)
  const root = join(folder, 'tsq')
  mkdirSync(root)
  await run('tar', '-xzf', file, '-C', root, '--strip-components=1')
  return {
    nsqd: join(root, 'bin/nsqd'),
    tsq: join(root, 'bin/tsq'),
    natsServer: join(root, 'bin/nats-server'),
    node: join(root, 'lib/node'),
  }
}
