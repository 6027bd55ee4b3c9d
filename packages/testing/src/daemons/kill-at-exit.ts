import type { ChildProcess } from 'node:child_process'

const running = new Set<ChildProcess>()

/** Kills the child when this process exits, for a test that ends without disposing of it. */
export function killAtExit(child: ChildProcess): void {
  if (running.size === 0) process.once('exit', killRunning)
  running.add(child)
  child.once('exit', () => {
    running.delete(child)
    if (running.size === 0) process.off('exit', killRunning)
  })
}

function killRunning(): void {
  for (const child of running) child.kill('SIGKILL')
}
