// The secret for nsqds that ask for one over HTTP (`nsqd --http-auth`). From a file, since others see command lines.

import { type Option, readTextFile, text } from '@tsq/daemon'

/** The option of every program that asks nsqds over HTTP. */
export function nsqdSecretOption(place: { readonly group?: string } = {}): Option<string> {
  return text({
    flag: 'nsqd-secret-file',
    default: '',
    ...place,
    doc: 'file with the secret for nsqds that ask for one, by AUTH or over HTTP; no other server is sent it',
    check: (file) => {
      try {
        return file !== '' && readNsqdSecret(file) === '' ? 'has no secret in it' : undefined
      } catch (error) {
        return `can't be read: ${error instanceof Error ? error.message : String(error)}`
      }
    },
  })
}

/** The first line of the file; empty where there is no file. */
export function readNsqdSecret(file: string): string {
  return file === '' ? '' : (readTextFile(file).split(/\r?\n/, 1)[0] ?? '')
}
