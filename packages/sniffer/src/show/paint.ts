import { styleText } from 'node:util'

export type Colour = 'bold' | 'dim' | 'red' | 'green' | 'yellow' | 'blue' | 'cyan'
export type Painter = (text: string, colour: Colour) => string

export const plain: Painter = (text) => text
export const coloured: Painter = (text, colour) =>
  styleText(colour, text, { validateStream: false })
