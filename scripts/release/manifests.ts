import { readFileSync } from 'node:fs'
import path from 'node:path'

export const root = path.resolve(import.meta.dirname, '../../..')

/** A third-party package that is bundled in ours. */
export interface Bundled {
  readonly name: string
  readonly version: string
  readonly identifier: string
  readonly text: string
}

/** Where a build lists the {@link Bundled} packages of the checkout's bundle. */
export const BUNDLED_LIST = path.join(root, 'dist/.bundled.json')

export interface Manifest {
  readonly name: string
  readonly version: string
  readonly dependencies?: Readonly<Record<string, string>>
  readonly [field: string]: unknown
}

export function manifestOf(folder: string): Manifest {
  return JSON.parse(readFileSync(path.join(root, folder, 'package.json'), 'utf8')) as Manifest
}

/**
 * What npm installs beside the bundle: native addons, which it selects by platform, and libraries that load on demand.
 * The root's package.json lists them, because an installation from a git URL reads that file.
 */
export const INSTALLED: string[] = Object.keys(manifestOf('.').dependencies ?? {})

/** What an application installs itself, if it uses the entry point that needs it. */
export const PEERS: string[] = Object.keys(manifestOf('.')['peerDependencies'] ?? {})

/** The modules in `packages/tsq/src` that applications import, as the root's package.json exports them. */
export const ENTRY_POINTS: readonly string[] = ['index', 'memberlist', 'nsqjs', 'otel']
