import { argument, type CommandEntry, currentIo, defineVerb, type Verb } from '@tsq/daemon/command'

import { bashScript } from './bash.ts'
import { fishScript } from './fish.ts'
import { commandWords } from './words.ts'
import { zshScript } from './zsh.ts'

const scripts = new Map(Object.entries({ bash: bashScript, zsh: zshScript, fish: fishScript }))

export function completion(table: readonly CommandEntry[]): Verb {
  const shell = argument('bash, zsh or fish', (word) => scripts.get(word))
  return defineVerb({
    options: {},
    args: { shell: { ...shell, words: [...scripts.keys()] } },
    examples: ['zsh > "${fpath[1]}/_tsq"', 'fish > ~/.config/fish/completions/tsq.fish'],
    notes: [
      "For bash, add `source <(tsq completion bash)` to `~/.bashrc`. fish loads completions by command name, so also `source` the file from `config.fish` to complete NSQ's program names.",
    ],
    run: async ({ args }) => void currentIo().stdout.write(args.shell(await commandWords(table))),
  })
}
