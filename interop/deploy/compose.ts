// Finds Docker Compose, and reads a Compose file as `docker compose config` resolves it.

import { execFileSync, spawnSync } from 'node:child_process'
import { join } from 'node:path'

import { missingTool } from '@tsq/testing'

import { repositoryFolder } from '../folders.ts'

interface Service {
  readonly command?: readonly string[]
  readonly volumes?: readonly { type: string; source: string; target: string }[]
  readonly environment?: Readonly<Record<string, string>>
  readonly stop_grace_period?: string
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

/** The command line up to the subcommand, for a file in deploy/compose. */
export function composeCommand(file: string): string[] {
  return [...COMPOSE!, '--file', join(repositoryFolder, 'deploy/compose', file)]
}

export function composeServices(
  file: string,
  ...flags: readonly string[]
): Record<string, Service> {
  const [program, ...args] = [...composeCommand(file), ...flags, 'config', '--format=json']
  const config: { services: Record<string, Service> } = JSON.parse(
    execFileSync(program, args, { encoding: 'utf8' }),
  )
  return config.services
}
