// Instructions that Go's assembler lacks. Operands are numbers of vector registers, in Go's order: sources, then the
// destination. A name that ends in 2 takes the upper halves, or fills the upper half.

#define THREE(code, m, n, d) WORD $((code) | (m)<<16 | (n)<<5 | (d))
#define TWO(code, n, d)      WORD $((code) | (n)<<5 | (d))

#define SDOT_4S(m, n, d)   THREE(0x4e809400, m, n, d)
#define SMULL_8H(m, n, d)  THREE(0x0e20c000, m, n, d)
#define SMLAL2_8H(m, n, d) THREE(0x4e208000, m, n, d)
#define CMHS_8H(m, n, d)   THREE(0x6e603c00, m, n, d)
#define FADD_4S(m, n, d)   THREE(0x4e20d400, m, n, d)
#define FSUB_4S(m, n, d)   THREE(0x4ea0d400, m, n, d)
#define FMUL_4S(m, n, d)   THREE(0x6e20dc00, m, n, d)
#define FADD_2D(m, n, d)   THREE(0x4e60d400, m, n, d)
#define FSUB_2D(m, n, d)   THREE(0x4ee0d400, m, n, d)
#define FMUL_2D(m, n, d)   THREE(0x6e60dc00, m, n, d)

#define SADALP_4S(n, d) TWO(0x4e606800, n, d)
#define UADDLP_8H(n, d) TWO(0x6e202800, n, d)
#define UMAXV_4S(n, d)  TWO(0x6eb0a800, n, d)
#define CMLT0_16B(n, d) TWO(0x4e20a800, n, d)
#define SXTL_8H(n, d)   TWO(0x0f08a400, n, d)
#define SXTL_4S(n, d)   TWO(0x0f10a400, n, d)
#define SXTL2_4S(n, d)  TWO(0x4f10a400, n, d)
#define SCVTF_4S(n, d)  TWO(0x4e21d800, n, d)
#define FCVTNS_4S(n, d) TWO(0x4e21a800, n, d)
#define FCVTL_2D(n, d)  TWO(0x0e617800, n, d)
#define FCVTL2_2D(n, d) TWO(0x4e617800, n, d)

#define ZERO(v) VEOR v.B16, v.B16, v.B16
