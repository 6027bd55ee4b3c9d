import type { CommandWord, FlagWord } from './words.ts'

export function fishScript(commands: readonly CommandWord[]): string {
  return `# fish completion: tsq completion fish > ~/.config/fish/completions/tsq.fish
function __tsq_command_is
  set -l words (commandline -opc)
  set -l name (string replace -r '.*/' '' -- $words[1])
  for word in $words[2..-1]
    contains -- "$name $word" ${commands.map(({ typed }) => quote(typed)).join(' ')}; and set name "$name $word"
  end
  test "$name" = "$argv"
end
${commands.flatMap(linesOf).join('\n')}
`
}

function linesOf({ typed, flags, words }: CommandWord): string[] {
  const start = `complete -c ${typed.split(' ')[0]} -n ${quote(`__tsq_command_is ${typed}`)}`
  const listed = [...words].map(([word, doc]) => `-f -a ${quote(word)} -d ${quote(doc)}`)
  return [...flags.map(flagWords), ...listed].map((rest) => `${start} ${rest}`)
}

function flagWords({ flag, doc, isBooleanFlag, values }: FlagWord): string {
  const about = `-l ${flag} -d ${quote(doc)}`
  if (isBooleanFlag) return about
  return values.length === 0 ? `${about} -r` : `${about} -x -a ${quote(values.join(' '))}`
}

function quote(text: string): string {
  return `'${text.replace(/[\\']/g, (char) => `\\${char}`)}'`
}
