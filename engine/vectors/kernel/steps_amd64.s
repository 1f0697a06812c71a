#include "textflag.h"

// Go's order of operands is the reverse of Intel's.

// Both kernels of products take four vectors at a time. SI: the query; DX: its length; DI: the list of vectors;
// CX: how many are left; R8: their results.

// NEXT_FOUR loads R9 to R12 from the list. Beyond its end it repeats the first.
#define NEXT_FOUR \
	MOVQ (DI), R9   \
	MOVQ R9, R10    \
	MOVQ R9, R11    \
	MOVQ R9, R12    \
	CMPQ CX, $2     \
	JLT  loaded     \
	MOVQ 8(DI), R10 \
	JEQ  loaded     \
	MOVQ 16(DI), R11 \
	CMPQ CX, $4     \
	JLT  loaded     \
	MOVQ 24(DI), R12 \
loaded:

// SUM_FOUR adds the lanes of each of Y0 to Y3 into one lane of X0.
#define SUM_FOUR \
	VPHADDD      Y1, Y0, Y0 \
	VPHADDD      Y3, Y2, Y2 \
	VPHADDD      Y2, Y0, Y0 \
	VEXTRACTI128 $1, Y0, X1 \
	VPADDD       X1, X0, X0

// STORE_AND_LOOP stores the results in X0 that are wanted, and goes on at four or returns.
#define STORE_AND_LOOP \
	CMPQ    CX, $4        \
	JLT     few           \
	VMOVDQU X0, (R8)      \
	ADDQ    $32, DI       \
	ADDQ    $16, R8       \
	SUBQ    $4, CX        \
	JGT     four          \
	JMP     done          \
few:                      \
	VMOVD   X0, (R8)      \
	CMPQ    CX, $2        \
	JLT     done          \
	VPEXTRD $1, X0, 4(R8) \
	JEQ     done          \
	VPEXTRD $2, X0, 8(R8) \
done:                     \
	VZEROUPPER            \
	RET

// VPDPBUSD takes one side without a sign. So the vectors' steps get 128 more, and 128 times the sum of the query comes
// off at the end. Sums may wrap on the way: the result fits.

// func dotsAVX512(q []int8, at []unsafe.Pointer, out []int32)
TEXT ·dotsAVX512(SB), NOSPLIT, $0-72
	MOVQ q_base+0(FP), SI
	MOVQ q_len+8(FP), DX
	MOVQ at_base+24(FP), DI
	MOVQ out_base+48(FP), R8

	// K1 has the bytes of the last line, which are 16 to 64, and DX becomes its offset.
	MOVQ  DX, CX
	NEGQ  CX
	MOVQ  $-1, AX
	SHRQ  CX, AX
	KMOVQ AX, K1
	DECQ  DX
	ANDQ  $-64, DX
	MOVQ  at_len+32(FP), CX

	MOVL         $0x80808080, AX
	VPBROADCASTD AX, Z9
	VMOVDQU8.Z   (SI)(DX*1), K1, Z10
	VPXOR        X0, X0, X0
	VPDPBUSD     Z10, Z9, Z0
	XORL         AX, AX
	JMP          isSummed

sum:
	VPXOR    X1, X1, X1
	VPDPBUSD (SI)(AX*1), Z9, Z1
	VPADDD   Z1, Z0, Z0
	ADDQ     $64, AX

isSummed:
	CMPQ          AX, DX
	JLT           sum
	VEXTRACTI64X4 $1, Z0, Y1
	VPADDD        Y1, Y0, Y0
	VEXTRACTI128  $1, Y0, X1
	VPADDD        X1, X0, X0
	VPHADDD       X0, X0, X0
	VPHADDD       X0, X0, X11

four:
	NEXT_FOUR
	VPXOR X0, X0, X0
	VPXOR X1, X1, X1
	VPXOR X2, X2, X2
	VPXOR X3, X3, X3
	XORL  AX, AX
	TESTQ DX, DX
	JEQ   last

line:
	VMOVDQU64 (SI)(AX*1), Z8
	VPXORD    (R9)(AX*1), Z9, Z4
	VPXORD    (R10)(AX*1), Z9, Z5
	VPXORD    (R11)(AX*1), Z9, Z6
	VPXORD    (R12)(AX*1), Z9, Z7
	VPDPBUSD  Z8, Z4, Z0
	VPDPBUSD  Z8, Z5, Z1
	VPDPBUSD  Z8, Z6, Z2
	VPDPBUSD  Z8, Z7, Z3
	ADDQ      $64, AX
	CMPQ      AX, DX
	JLT       line

last:
	VPADDB.Z      (R9)(DX*1), Z9, K1, Z4
	VPADDB.Z      (R10)(DX*1), Z9, K1, Z5
	VPADDB.Z      (R11)(DX*1), Z9, K1, Z6
	VPADDB.Z      (R12)(DX*1), Z9, K1, Z7
	VPDPBUSD      Z10, Z4, Z0
	VPDPBUSD      Z10, Z5, Z1
	VPDPBUSD      Z10, Z6, Z2
	VPDPBUSD      Z10, Z7, Z3
	VEXTRACTI64X4 $1, Z0, Y4
	VEXTRACTI64X4 $1, Z1, Y5
	VEXTRACTI64X4 $1, Z2, Y6
	VEXTRACTI64X4 $1, Z3, Y7
	VPADDD        Y4, Y0, Y0
	VPADDD        Y5, Y1, Y1
	VPADDD        Y6, Y2, Y2
	VPADDD        Y7, Y3, Y3
	SUM_FOUR
	VPSUBD        X11, X0, X0
	STORE_AND_LOOP

// MULTIPLY adds the products of the query with the steps in Y4 to sums. A product is |q| (Y9) times the step with the
// sign of q (Y8). Two of them fit into 16 bits, as no step is -128.
#define MULTIPLY(sums) \
	VPSIGNB    Y8, Y4, Y4  \
	VPMADDUBSW Y4, Y9, Y4  \
	VPMADDWD   Y10, Y4, Y4 \
	VPADDD     Y4, sums, sums

// MULTIPLY_FOUR takes 32 steps at offset AX with Y8 and Y4, or 16 with X8 and X4.
#define MULTIPLY_FOUR(query, steps) \
	VMOVDQU (SI)(AX*1), query  \
	VPABSB  Y8, Y9             \
	VMOVDQU (R9)(AX*1), steps  \
	MULTIPLY(Y0)               \
	VMOVDQU (R10)(AX*1), steps \
	MULTIPLY(Y1)               \
	VMOVDQU (R11)(AX*1), steps \
	MULTIPLY(Y2)               \
	VMOVDQU (R12)(AX*1), steps \
	MULTIPLY(Y3)

// func dotsAVX2(q []int8, at []unsafe.Pointer, out []int32)
TEXT ·dotsAVX2(SB), NOSPLIT, $0-72
	MOVQ     q_base+0(FP), SI
	MOVQ     q_len+8(FP), DX
	MOVQ     at_base+24(FP), DI
	MOVQ     at_len+32(FP), CX
	MOVQ     out_base+48(FP), R8
	VPCMPEQW Y10, Y10, Y10
	VPSRLW   $15, Y10, Y10
	MOVQ     DX, BX
	ANDQ     $-32, BX

four:
	NEXT_FOUR
	VPXOR X0, X0, X0
	VPXOR X1, X1, X1
	VPXOR X2, X2, X2
	VPXOR X3, X3, X3
	XORL  AX, AX
	TESTQ BX, BX
	JEQ   half

whole:
	MULTIPLY_FOUR(Y8, Y4)
	ADDQ $32, AX
	CMPQ AX, BX
	JLT  whole
	CMPQ AX, DX
	JEQ  sum

half:
	MULTIPLY_FOUR(X8, X4)

sum:
	SUM_FOUR
	STORE_AND_LOOP

// func prefetch(at []unsafe.Pointer, bytes int)
TEXT ·prefetch(SB), NOSPLIT, $0-32
	MOVQ at_base+0(FP), DI
	MOVQ at_len+8(FP), CX
	MOVQ bytes+24(FP), DX

next:
	MOVQ (DI), SI
	XORL AX, AX

line:
	PREFETCHT0 (SI)(AX*1)
	ADDQ       $64, AX
	CMPQ       AX, DX
	JLT        line
	PREFETCHT0 -1(SI)(DX*1)
	ADDQ       $8, DI
	DECQ       CX
	JGT        next
	RET
