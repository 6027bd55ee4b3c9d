import { readFileSync } from 'node:fs'
import path from 'node:path'

import { DataPathError, exists, lockDataPath, StartupError } from '@tsq/daemon'

import { type ClusterState, stateFile } from './cluster.ts'

/** The state of the cluster that has the folder locked. A state file left by a killed cluster is ignored. */
export async function readState(given: string): Promise<ClusterState | undefined> {
  const dataFolder = path.resolve(given)
  const file = stateFile(dataFolder)
  const isWritten = exists(file)
  // A cluster that has started on a full disk has only begun the file.
  if (!isWritten && !exists(`${file}.tmp`)) return undefined
  try {
    const lock = await lockDataPath(dataFolder)
    await lock.release()
    return undefined
  } catch (error) {
    if (!(error instanceof DataPathError) || error.holderPid === undefined) throw error
    if (!isWritten) {
      const problem = `process ${error.holderPid} uses ${dataFolder}, but has not written ${file}`
      throw new StartupError(`${problem}; free some disk space, or stop it with Ctrl-C`)
    }
    const state = parseState(readFileSync(file, 'utf8'))
    // Another program may have locked the folder, with a state file left by a cluster that was killed.
    return state !== undefined && error.holderPid === String(state.pid) ? state : undefined
  }
}

function parseState(text: string): ClusterState | undefined {
  try {
    return JSON.parse(text) as ClusterState
  } catch {
    return undefined
  }
}
