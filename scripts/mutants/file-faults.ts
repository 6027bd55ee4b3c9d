import type { Mutant } from './mutant.ts'

const LOG_OUTPUT = 'packages/daemon/test/log/log-output.test.ts'
const FEEDS_STORE = 'companions/feeds/test/store/recovering.test.ts'

/** For the enumerations of file faults outside the broker. */
export const FILE_FAULT_MUTANTS: readonly Mutant[] = [
  {
    name: 'file faults: a log line that cannot be written ends the daemon',
    file: 'daemon/dist/src/log/log-output.js',
    text: 'this.#loseWaiting(message);',
    replacement: 'throw error;',
    caughtBy: LOG_OUTPUT,
  },
  {
    name: 'file faults: lost log lines are not counted',
    file: 'daemon/dist/src/log/log-output.js',
    text: 'this.lostLines += count;',
    replacement: '',
    caughtBy: LOG_OUTPUT,
  },
  {
    name: 'file faults: feeds write to LevelDB behind a failed write',
    file: 'feeds/dist/src/store/recovering.js',
    text: 'throw new Error(this.problem);',
    replacement: ';',
    caughtBy: FEEDS_STORE,
  },
  {
    name: 'file faults: a failed write of feeds reappears after the recovery',
    file: 'feeds/dist/src/store/recovering.js',
    text: 'value !== found[at]',
    replacement: 'false',
    caughtBy: FEEDS_STORE,
  },
  {
    name: 'file faults: an archive keeps a torn line',
    file: 'tools/dist/src/nsq-to-file/archive-file.js',
    text: 'ftruncateSync(fd, this.#syncedSize);',
    replacement: ';',
    caughtBy: 'packages/tools/test/nsq-to-file/file-faults.full.test.ts',
  },
]
