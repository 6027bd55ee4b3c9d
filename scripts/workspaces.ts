// Where the packages are. `packages/` is the message platform, and `companions/` the tools that stand beside it.

import { existsSync, readdirSync } from 'node:fs'
import path from 'node:path'
import { REPOSITORY } from '@tsq/testing'

export const PACKAGE_GROUPS: readonly string[] = ['packages', 'companions']

/** The folder of each package by its name, such as `companions/feeds` for `feeds`. Relative to the repository. */
export const PACKAGE_FOLDERS: ReadonlyMap<string, string> = new Map(
  PACKAGE_GROUPS.flatMap((group) =>
    readdirSync(path.join(REPOSITORY, group))
      .filter((name) => existsSync(path.join(REPOSITORY, group, name, 'package.json')))
      .map((name) => [name, `${group}/${name}`] as const),
  ),
)

/** Whether a path, relative to the repository, is inside a package. */
export function isInPackage(file: string): boolean {
  return PACKAGE_GROUPS.some((group) => file.startsWith(`${group}/`))
}

/** Completes a path that begins with a package's name: `feeds/src` becomes `companions/feeds/src`. */
export function packagePath(file: string): string {
  const [name = '', ...rest] = file.split('/')
  const folder = PACKAGE_FOLDERS.get(name)
  if (folder === undefined) throw new Error(`${file} does not begin with the name of a package`)
  return [folder, ...rest].join('/')
}
