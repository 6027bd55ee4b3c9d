// The programs of a Kubernetes cluster, which `install_kubernetes` in .ci/common.sh puts into the cache.

import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

import { commandMissing, LINUX_ONLY, missingTool, TempFolder } from '@tsq/testing'

import { cacheFolder, interopFolder } from '../../folders.ts'
import { helmMissing } from '../helm.ts'

export const TOOLS = join(cacheFolder, 'kubernetes')
/** The node's scripts and configuration files. */
export const NODE_FILES = join(interopFolder, 'deploy/kubernetes/node')

export function kubernetesMissing(): string | false {
  if (LINUX_ONLY) return LINUX_ONLY
  if (process.getuid!() !== 0) return 'requires root'
  if (!existsSync('/sys/fs/cgroup/memory')) return 'requires cgroup v1'
  if (existsSync(join(TOOLS, 'containerd')))
    return helmMissing() || commandMissing('podman', 'apt-get install podman')
  return missingTool('Kubernetes', "bash -c '. .ci/common.sh && install_kubernetes'")
}

/** Writes the image that every pod's sandbox runs, in the format of `docker save`. */
export function writePauseImage(archive: string): void {
  using folder = new TempFolder('pause')
  const run = (command: string, ...args: readonly string[]): unknown =>
    execFileSync(command, args, { cwd: folder.path })
  run('cc', '-static', '-o', 'pause', join(NODE_FILES, 'pause.c'))
  run('tar', '-cf', 'layer.tar', 'pause')
  const digest = createHash('sha256').update(readFileSync(folder.at('layer.tar')))
  const config = {
    os: 'linux',
    architecture: process.arch === 'x64' ? 'amd64' : process.arch,
    config: { Entrypoint: ['/pause'] },
    rootfs: { type: 'layers', diff_ids: [`sha256:${digest.digest('hex')}`] },
  }
  const manifest = { Config: 'config.json', RepoTags: ['localhost/pause:1'], Layers: ['layer.tar'] }
  writeFileSync(folder.at('config.json'), JSON.stringify(config))
  writeFileSync(folder.at('manifest.json'), JSON.stringify([manifest]))
  run('tar', '-cf', archive, 'manifest.json', 'config.json', 'layer.tar')
}
