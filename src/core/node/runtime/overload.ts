// Whether this node is overloaded, which lengthens its election timeout (docs/adr/0072).

type Context = Readonly<
  Record<'slicer' | 'applier' | 'overloadGrace', { readonly isOverloaded: boolean }>
>;

export const isOverloaded = ({ slicer, applier, overloadGrace }: Context): boolean =>
  slicer.isOverloaded || applier.isOverloaded || overloadGrace.isOverloaded;
