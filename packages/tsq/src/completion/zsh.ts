import { type CommandWord, type FlagWord, programsOf } from './words.ts'

/** A function for a folder of `$fpath`. */
export function zshScript(commands: readonly CommandWord[]): string {
  return `#compdef ${programsOf(commands).join(' ')}
# zsh completion: tsq completion zsh > "\${fpath[1]}/_tsq"

_tsq_arguments() {
  case $1 in
${commands.map(argumentsCase).join('\n')}
  esac
}

_tsq() {
  local -a known=(${commands.map(({ typed }) => quote(typed)).join(' ')})
  local command=\${words[1]:t} next
  while ((CURRENT > 2)); do
    next="$command \${words[2]}"
    ((\${known[(Ie)$next]})) || break
    command=$next
    shift words
    ((CURRENT--))
  done
  _tsq_arguments "$command"
}

_tsq "$@"
`
}

function argumentsCase({ typed, flags, words }: CommandWord): string {
  const listed = [...words].map(([word, doc]) => `${word}\\:${doc.replace(/\W/g, '\\$&')}`)
  const rest = quote(words.size === 0 ? '*:file:_files' : `*:word:((${listed.join(' ')}))`)
  const specs = [...flags.map(specOf), rest].map((spec) => `        ${spec}`)
  return `    ${quote(typed)})
      _arguments \\
${specs.join(' \\\n')}
      ;;`
}

function specOf({ flag, doc, isBooleanFlag, isList, values }: FlagWord): string {
  // Escapes characters that have a meaning in a description.
  const shown = doc.replace(/[[\]:\\]/g, (char) => `\\${char}`)
  const star = isList ? '*' : ''
  if (isBooleanFlag) return quote(`${star}--${flag}[${shown}]`)
  const action = values.length === 0 ? '_files' : `(${values.join(' ')})`
  return quote(`${star}--${flag}=[${shown}]:value:${action}`)
}

function quote(text: string): string {
  return `'${text.replaceAll("'", String.raw`'\''`)}'`
}
