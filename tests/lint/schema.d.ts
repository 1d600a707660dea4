// Stands in for the generated types of deploy/typescript, so that the lint needs no binary. The build checks the real ones.
export type components = Record<string, any>;
export type operations = Record<string, any>;
export type paths = Record<string, any>;
