package client

import "testing"

func TestFingerprintFollowsOnlyTheBodyOfTheFunction(t *testing.T) {
	want := bodyAt([]byte("package p\nfunc f(x struct{}) (int, error) { return g(1, 2), nil }"), 2)

	for source, isSame := range map[string]bool{
		"// a\nrun(func(y any) (int, error) {\n// b\nreturn g(\n1,\n2,\n), nil\n}, 3)": true,
		"func e() {}\nfunc f() (int, error) { return g(1, 2), nil }\nfunc h() {}":      true,
		"\nfunc f() (int, error) { return g(1, 3), nil }":                              false,
		"\nfunc f() (int, error) { return g(1, 2), nil":                                false,
	} {
		if got := bodyAt([]byte(source), 2); want == "" || (got == want) != isSame {
			t.Errorf("%q: got %q against %q, want them equal: %v", source, got, want, isSame)
		}
	}
}
