// The `[[schedules]]` tables of the configuration file.

import os from 'node:os'

import type { Logger } from '@tsq/broker'
import type { Definition } from '@tsq/cluster/catalog'
import { hostPort, StartupError } from '@tsq/daemon'

import type { NsqdOptions } from '../options/options.ts'
import { checkName, parseDefinition } from './definition.ts'
import { ScheduleError } from './error.ts'

const EVERY_NODE = '*'

/** The schedules that this node must have, by name. @throws {StartupError} */
export function configuredSchedules(options: NsqdOptions, logger: Logger): Map<string, Definition> {
  const definitions = new Map<string, Definition>()
  const names = new Set<string>()
  for (const { name, node, ...given } of options.schedules) {
    try {
      checkName(name)
      if (names.has(name)) refuse('two tables have this name')
      names.add(name)
      const definition = parseDefinition(given, options.maxMsgSize, Date.now())
      if (runsHere(node, options)) definitions.set(name, definition)
      else
        logger.info(
          `SCHEDULE(${name}): not on this node, but on ${node === undefined ? 'another' : JSON.stringify(node)}`,
        )
    } catch (error) {
      if (!(error instanceof ScheduleError)) throw error
      const which = typeof name === 'string' ? ` ${JSON.stringify(name)}` : ''
      throw new StartupError(`schedules${which}: ${error.message}`)
    }
  }
  return definitions
}

function runsHere(node: unknown, options: NsqdOptions): boolean {
  const { broadcastAddress, broadcastHttpPort, httpAddress } = options
  if (options.replicateTo !== '') {
    if (node !== undefined) refuse('remove node: with --replicate-to the cluster chooses the owner')
    return true
  }
  if (node === undefined && options.runSchedules !== 'auto') return options.runSchedules === 'yes'
  const port = broadcastHttpPort || Number(httpAddress.split(':').at(-1))
  const hasPeers =
    options.nsqlookupdTcpAddresses.length > 0 ||
    options.gossipAddress !== '' ||
    options.gossipJoin.length > 0
  if (node === undefined && hasPeers) {
    refuse(
      `without --replicate-to, every nsqd with this table would publish its own message. Set node to the one that should, such as node = "${port ? hostPort(broadcastAddress, port) : broadcastAddress}", or to "${EVERY_NODE}" for all`,
    )
  }
  if (node === undefined || node === EVERY_NODE) return true
  if (typeof node !== 'string' || node === '') refuse('node must be a host, or host:port of HTTP')
  return [broadcastAddress, os.hostname()].some((host) =>
    [host, hostPort(host, port)].some((one) => one.toLowerCase() === node.toLowerCase()),
  )
}

function refuse(message: string): never {
  throw new ScheduleError('INVALID_SCHEDULE', message)
}
