import type { LogFiles } from '../files.ts'

export type Done = (error: Error | null) => void

/** Syncs a file through a descriptor of its own, without blocking. Never throws a file system error. */
export function syncFileLater(files: LogFiles, file: string, done: Done): void {
  let descriptor: number
  try {
    descriptor = files.open(file, 'read')
  } catch (error) {
    done(error as Error)
    return
  }
  const end: Done = (error) => {
    try {
      files.close(descriptor)
    } catch {
      // The descriptor is free in any case, and the sync has reported what became of the content.
    }
    done(error)
  }
  start((synced) => files.syncLater(descriptor, synced), end)
}

/** Syncs the names in a folder, without blocking if the file system can. Never throws a file system error. */
export function syncFolderLater(files: LogFiles, folder: string, done: Done): void {
  start((synced) => {
    if (files.syncFolderLater !== undefined) return files.syncFolderLater(folder, synced)
    files.syncFolder(folder)
    return synced(null)
  }, done)
}

/** Starts a call that reports its error through a callback or by throwing, and calls `done` once. */
function start(call: (done: Done) => void, done: Done): void {
  const state = { isDone: false }
  try {
    call((error) => {
      state.isDone = true
      done(error)
    })
  } catch (error) {
    if (state.isDone) throw error
    done(error as Error)
  }
}
