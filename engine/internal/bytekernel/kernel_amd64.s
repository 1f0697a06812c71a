#include "textflag.h"

// The number of set bits in each value of 4 bits.
DATA nibbleOnes<>+0(SB)/8, $0x0302020102010100
DATA nibbleOnes<>+8(SB)/8, $0x0403030203020201
GLOBL nibbleOnes<>(SB), RODATA|NOPTR, $16

// SPLAT fills a register with a value of 32 bits.
#define SPLAT(value, x, y) \
	MOVL         $value, AX \
	VMOVD        AX, x      \
	VPBROADCASTD x, y

// BYTE_ONES replaces each byte of y by the number of its set bits.
#define BYTE_ONES(y, high) \
	VPSRLW  $4, y, high     \
	VPAND   Y15, y, y       \
	VPAND   Y15, high, high \
	VPSHUFB y, Y14, y       \
	VPSHUFB high, Y14, high \
	VPADDB  high, y, y

// SUM_WORDS sets AX to the sum of the four words of Y0.
#define SUM_WORDS \
	VEXTRACTI128 $1, Y0, X1 \
	VPADDQ       X1, X0, X0 \
	VPSRLDQ      $8, X0, X1 \
	VPADDQ       X1, X0, X0 \
	VMOVQ        X0, AX

// func onesCountAVX2(b []byte) int
TEXT ·onesCountAVX2(SB), NOSPLIT, $0-32
	MOVQ           b_base+0(FP), SI
	MOVQ           b_len+8(FP), CX
	VBROADCASTI128 nibbleOnes<>(SB), Y14
	SPLAT(0x0f0f0f0f, X15, Y15)
	VPXOR          Y0, Y0, Y0
	VPXOR          Y13, Y13, Y13

loop:
	VMOVDQU (SI), Y1
	VMOVDQU 32(SI), Y2
	BYTE_ONES(Y1, Y3)
	BYTE_ONES(Y2, Y4)
	VPADDB  Y2, Y1, Y1
	VPSADBW Y13, Y1, Y1
	VPADDQ  Y1, Y0, Y0
	ADDQ    $64, SI
	SUBQ    $64, CX
	JNZ     loop
	SUM_WORDS
	MOVQ    AX, ret+24(FP)
	VZEROUPPER
	RET

// A load across two cache lines takes twice as long, so this loop reads aligned blocks. Masks keep the first and the
// last load within b.
//
// func onesCountAVX512(b []byte) int
TEXT ·onesCountAVX512(SB), NOSPLIT, $0-32
	MOVQ       b_base+0(FP), SI
	MOVQ       b_len+8(FP), DX
	MOVQ       SI, CX
	MOVQ       $-1, AX
	SHLQ       CX, AX
	KMOVQ      AX, K1
	KNOTQ      K1, K2
	ANDQ       $-64, SI
	VMOVDQU8.Z (SI), K1, Z0
	VMOVDQU8   (SI)(DX*1), K2, Z0
	VPOPCNTQ   Z0, Z0
	SUBQ       $64, DX
	JZ         done

loop:
	ADDQ     $64, SI
	VPOPCNTQ (SI), Z1
	VPADDQ   Z1, Z0, Z0
	SUBQ     $64, DX
	JNZ      loop

done:
	VEXTRACTI64X4 $1, Z0, Y1
	VPADDQ        Y1, Y0, Y0
	SUM_WORDS
	MOVQ          AX, ret+24(FP)
	VZEROUPPER
	RET

// func spanBlocks(b []byte, all uint64) int
TEXT ·spanBlocks(SB), NOSPLIT, $0-40
	MOVQ         b_base+0(FP), SI
	MOVQ         b_len+8(FP), CX
	MOVQ         all+24(FP), AX
	VMOVQ        AX, X2
	VPBROADCASTQ X2, Y2
	XORQ         AX, AX

loop:
	VPXOR  (SI)(AX*1), Y2, Y0
	VPXOR  32(SI)(AX*1), Y2, Y1
	VPOR   Y1, Y0, Y0
	VPTEST Y0, Y0
	JNZ    done
	ADDQ   $64, AX
	CMPQ   AX, CX
	JB     loop

done:
	MOVQ AX, ret+32(FP)
	VZEROUPPER
	RET

// Each operation sets y, which has bytes of b, to the result for the bytes of a.
#define AND(a, y)     VPAND a, y, y
#define OR(a, y)      VPOR a, y, y
#define XOR(a, y)     VPXOR a, y, y
#define AND_NOT(a, y) VPANDN a, y, y
#define NOR(a, y)     VPOR a, y, y; VPXOR Y2, y, y

#define COMBINE(loop, OPERATION) \
loop:                           \
	VMOVDQU (DX)(AX*1), Y0      \
	VMOVDQU 32(DX)(AX*1), Y1    \
	OPERATION((SI)(AX*1), Y0)   \
	OPERATION(32(SI)(AX*1), Y1) \
	VMOVDQU Y0, (DI)(AX*1)      \
	VMOVDQU Y1, 32(DI)(AX*1)    \
	ADDQ    $64, AX             \
	CMPQ    AX, CX              \
	JB      loop                \
	VZEROUPPER                  \
	RET

// func combine(op Op, dst, a, b []byte)
TEXT ·combine(SB), NOSPLIT, $0-80
	MOVBLZX  op+0(FP), BX
	MOVQ     dst_base+8(FP), DI
	MOVQ     dst_len+16(FP), CX
	MOVQ     a_base+32(FP), SI
	MOVQ     b_base+56(FP), DX
	XORQ     AX, AX
	VPCMPEQB Y2, Y2, Y2
	CMPL     BX, $1
	JB       and
	JE       or
	CMPL     BX, $3
	JB       xor
	JE       andNot
	COMBINE(nor, NOR)
	COMBINE(and, AND)
	COMBINE(or, OR)
	COMBINE(xor, XOR)
	COMBINE(andNot, AND_NOT)

// func tally(once, seen, b []byte)
TEXT ·tally(SB), NOSPLIT, $0-72
	MOVQ once_base+0(FP), DI
	MOVQ once_len+8(FP), CX
	MOVQ seen_base+24(FP), SI
	MOVQ b_base+48(FP), DX
	XORQ AX, AX

loop:
	VMOVDQU (DX)(AX*1), Y0
	VMOVDQU (SI)(AX*1), Y1
	VPANDN  (DI)(AX*1), Y0, Y2
	VPANDN  Y0, Y1, Y3
	VPOR    Y3, Y2, Y2
	VPOR    Y0, Y1, Y1
	VMOVDQU Y2, (DI)(AX*1)
	VMOVDQU Y1, (SI)(AX*1)
	ADDQ    $32, AX
	CMPQ    AX, CX
	JB      loop
	VZEROUPPER
	RET

// Spreads 24 bytes over eight lanes of 32 bits, as the bytes 0, 1, 1, 2 of each three. The lower half of the source has
// the bytes 0 to 15, and the upper half has the bytes 8 to 23.
DATA spread<>+0(SB)/8, $0x0504040302010100
DATA spread<>+8(SB)/8, $0x0b0a0a0908070706
DATA spread<>+16(SB)/8, $0x0908080706050504
DATA spread<>+24(SB)/8, $0x0f0e0e0d0c0b0b0a
GLOBL spread<>(SB), RODATA|NOPTR, $32

// func maxPacked(registers, packed []byte)
TEXT ·maxPacked(SB), NOSPLIT, $0-48
	MOVQ    registers_base+0(FP), DI
	MOVQ    registers_len+8(FP), CX
	MOVQ    packed_base+24(FP), SI
	VMOVDQU spread<>(SB), Y10
	SPLAT(0x00010010, X11, Y11)
	SPLAT(0x003f003f, X12, Y12)
	SPLAT(0x3f003f00, X13, Y13)

loop:
	VMOVDQU     (SI), X0
	VINSERTI128 $1, 8(SI), Y0, Y0
	VPSHUFB     Y10, Y0, Y0
	VPMULLW     Y11, Y0, Y0       // now each 16 bits have two registers in their upper 12 bits
	VPSRLW      $4, Y0, Y1
	VPSRLW      $2, Y0, Y0
	VPAND       Y12, Y1, Y1
	VPAND       Y13, Y0, Y0
	VPOR        Y1, Y0, Y0
	VPMAXUB     (DI), Y0, Y0
	VMOVDQU     Y0, (DI)
	ADDQ        $24, SI
	ADDQ        $32, DI
	SUBQ        $32, CX
	JNZ         loop
	VZEROUPPER
	RET

// Takes the lower three bytes of each lane of 32 bits.
DATA gather<>+0(SB)/8, $0x0908060504020100
DATA gather<>+8(SB)/8, $0x808080800e0d0c0a
GLOBL gather<>(SB), RODATA|NOPTR, $16

// Joins the lower 12 bytes of both halves.
DATA join<>+0(SB)/8, $0x0707060504020100
GLOBL join<>(SB), RODATA|NOPTR, $8

// func pack(registers, packed []byte)
TEXT ·pack(SB), NOSPLIT, $0-48
	MOVQ           registers_base+0(FP), SI
	MOVQ           registers_len+8(FP), CX
	MOVQ           packed_base+24(FP), DI
	VBROADCASTI128 gather<>(SB), Y10
	VPMOVZXBD      join<>(SB), Y11
	SPLAT(0x40014001, X12, Y12)
	SPLAT(0x10000001, X13, Y13)

loop:
	VMOVDQU      (SI), Y0
	VPMADDUBSW   Y12, Y0, Y0
	VPMADDWD     Y13, Y0, Y0
	VPSHUFB      Y10, Y0, Y0
	VPERMD       Y0, Y11, Y0
	VEXTRACTI128 $1, Y0, X1
	VMOVDQU      X0, (DI)
	VMOVQ        X1, 16(DI)
	ADDQ         $32, SI
	ADDQ         $24, DI
	SUBQ         $32, CX
	JNZ          loop
	VZEROUPPER
	RET

// FOLD moves x forward by one block, and adds the 16 bytes at that place.
#define FOLD(offset, x) \
	VPCLMULQDQ $0x00, X4, x, X5   \
	VPCLMULQDQ $0x11, X4, x, x    \
	VPXOR      offset(SI), X5, X5 \
	VPXOR      X5, x, x

// func fold(sum uint64, b []byte, factors *[2]uint64, folded *[block]byte)
TEXT ·fold(SB), NOSPLIT, $0-48
	MOVQ    sum+0(FP), AX
	MOVQ    b_base+8(FP), SI
	MOVQ    b_len+16(FP), CX
	MOVQ    factors+32(FP), DX
	MOVQ    folded+40(FP), DI
	VMOVDQU (DX), X4
	VMOVQ   AX, X0
	VPXOR   (SI), X0, X0
	VMOVDQU 16(SI), X1
	VMOVDQU 32(SI), X2
	VMOVDQU 48(SI), X3
	SUBQ    $64, CX

loop:
	ADDQ    $64, SI
	FOLD(0, X0)
	FOLD(16, X1)
	FOLD(32, X2)
	FOLD(48, X3)
	SUBQ    $64, CX
	JNZ     loop
	VMOVDQU X0, (DI)
	VMOVDQU X1, 16(DI)
	VMOVDQU X2, 32(DI)
	VMOVDQU X3, 48(DI)
	RET
