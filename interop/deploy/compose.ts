// Derives the containers of a Compose file from what `docker compose config` makes of it.

import { execFileSync, spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'

import { missingTool } from '@tsq/testing'

import { repositoryFolder } from '../folders.ts'
import type { Container } from './container.ts'

interface Service {
  readonly image: string
  readonly command: readonly string[]
  readonly environment?: Readonly<Record<string, string>>
  readonly volumes?: readonly { type: string; source: string; target: string }[]
  readonly healthcheck?: { readonly test: readonly string[] }
}

/** Docker's plugin or the standalone program. Compose 1 cannot read the files. */
const COMPOSE = [['docker', 'compose'], ['docker-compose']].find(([program = '', ...args]) => {
  const { status, stdout } = spawnSync(program, [...args, 'version', '--short'], {
    encoding: 'utf8',
  })
  return status === 0 && !stdout.startsWith('1.')
})

export function composeMissing(): string | false {
  return (
    COMPOSE === undefined &&
    missingTool('Docker Compose 2.23 or later', 'see https://docs.docker.com/compose/install')
  )
}

export function composeServices(
  file: string,
  ...flags: readonly string[]
): Record<string, Service> {
  const [program = '', ...prefix] = COMPOSE!
  const args = [
    ...prefix,
    '--file',
    join(repositoryFolder, 'deploy/compose', file),
    ...flags,
    'config',
    '--format=json',
  ]
  const config: { services: Record<string, Service> } = JSON.parse(
    execFileSync(program, args, { encoding: 'utf8' }),
  )
  return config.services
}

export function composeContainers(file: string): Container[] {
  return Object.entries(composeServices(file)).map(([name, service]) => {
    const { image, command, environment = {}, volumes = [], healthcheck } = service
    // A new volume gets the owner that its mount point has in the image.
    const user = image.startsWith('nats:') ? { uid: 0, gid: 0 } : { uid: 1000, gid: 1000 }
    const binds = volumes.filter(({ type }) => type === 'bind')
    return {
      name,
      hostNames: [name],
      command,
      env: environment,
      volumes: volumes.filter(({ type }) => type === 'volume').map(({ target }) => target),
      files: Object.fromEntries(
        binds.map(({ source, target }) => [target, readFileSync(source, 'utf8')]),
      ),
      user,
      volumeOwner: user,
      probes: { ready: /127\.0\.0\.1:(\d+\/\w+)/.exec(healthcheck?.test.join(' ') ?? '')?.[1] },
    }
  })
}
